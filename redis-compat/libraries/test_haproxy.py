"""Tests HAProxy in front of the cluster, configured as in docs/develop/connect.md. Clients that know one address must
continue when a node is killed or paused."""

import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import ROOT, Proxied, die_with_parent, free_ports, wait_for
from resp import Connection


def documented():
    """The configuration in docs/develop/connect.md."""
    page = (ROOT / "docs/develop/connect.md").read_text()
    begin = page.index("    defaults\n")
    end = page.index("\n\n", page.index("    listen followers\n"))
    return "\n".join(line[4:] for line in page[begin:end].splitlines())


@unittest.skipUnless(shutil.which("haproxy"), "HAProxy is installed for --long")
class HaProxy(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Proxied(options=["--cluster-enabled", "no"], short_timeout=True))
        ports = dict(zip((6379, 6380, 6381), free_ports(3)))
        text = documented()
        for old, new in ports.items():
            text = text.replace(f"bind 127.0.0.1:{old}\n", f"bind 127.0.0.1:{new}\n")
        for number, node in enumerate(self.cluster.nodes, 1):
            text = text.replace(f"127.0.0.1:900{number}", f"127.0.0.1:{node.proxy_port}")
            text = text.replace(f"127.0.0.1:700{number}", f"127.0.0.1:{node.port}")
        self.any, self.leader, self.followers = ports.values()
        file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "haproxy.cfg"
        file.write_text(text + "\n")
        haproxy = subprocess.Popen(["haproxy", "-db", "-f", file], stderr=subprocess.DEVNULL,
                                   preexec_fn=die_with_parent)
        self.addCleanup(haproxy.wait)
        self.addCleanup(haproxy.kill)

    def wait_for_roles(self):
        """HAProxy treats a node as healthy until its first check."""
        for port, role in ((self.any, b"master"), (self.leader, b"master"), (self.followers, b"slave")):
            wait_for(lambda: all(self.role(port) == role for _ in range(6)), f"{role} only through port {port}")

    def role(self, port):
        with Connection(port, timeout=2) as client:
            return client.ask("ROLE")[0]

    def writes(self, port):
        with Connection(port, timeout=1) as client:
            return client.call("INCR", "n").raw.startswith(b":")

    def test_clients_with_one_address_survive_a_failover(self):
        for lose in (lambda node: node.kill(), lambda node: node.signal(signal.SIGSTOP)):
            self.wait_for_roles()
            leader = self.cluster.wait_leader()
            lose(leader)
            for port in (self.any, self.leader):
                wait_for(lambda: all(self.writes(port) for _ in range(6)), f"writes through port {port}")
            self.wait_for_roles()
            leader.signal(signal.SIGCONT)
            self.cluster.start()


if __name__ == "__main__":
    unittest.main()
