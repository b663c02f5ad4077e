"""A cluster behind HAProxy, with the configuration of docs/reference/clients.md. Only the ports are replaced."""

import re
import shutil
import subprocess
import textwrap
import unittest

from cluster import ROOT, Proxied, die_with_parent, free_ports, wait_for
from resp import Connection

needs_haproxy = unittest.skipUnless(shutil.which("haproxy"), "HAProxy is not installed")


def documented():
    page = (ROOT / "docs/reference/clients.md").read_text()
    return textwrap.dedent(page[page.index("    defaults\n"):page.index("\n\n", page.index("    listen followers\n"))])


class Balanced(Proxied):
    """HAProxy listens on `any_port`, `leader_port` and `followers_port`."""

    def __init__(self, options=()):
        super().__init__(options=options, short_timeout=True)
        self.any_port, self.leader_port, self.followers_port, *http_ports = free_ports(6)
        ports = {6379: self.any_port, 6380: self.leader_port, 6381: self.followers_port}
        for number, (node, http_port) in enumerate(zip(self.nodes, http_ports), 1):
            node.command += ["--http-port", str(http_port)]
            ports.update({7000 + number: node.port, 8000 + number: http_port, 9000 + number: node.proxy_port})
        self.file = self.directory / "haproxy.cfg"
        self.file.write_text(re.sub(r"\b\d{4}\b", lambda port: str(ports[int(port[0])]), documented()) + "\n")

    def __enter__(self):
        super().__enter__()
        self.haproxy = subprocess.Popen(["haproxy", "-db", "-f", self.file], stderr=subprocess.DEVNULL,
                                        preexec_fn=die_with_parent)
        wait_for(lambda: Connection(self.followers_port), "HAProxy").close()
        return self

    def __exit__(self, *error):
        self.haproxy.kill()
        self.haproxy.wait()
        super().__exit__(*error)
