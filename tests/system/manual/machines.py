"""A cluster on imitations of machines with the Debian package, and a shell on each of them to paste recipes into."""

import os
import pty
import re
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

from cluster import ADMIN, ROOT, SERVER, SLOWDOWN, Growing, Process, free_ports, wait_for
from manual import pages
from tls.certificates import Authority

PASSWORD = "secret-of-default"
# A recipe can start no other program, so none reaches a real service manager or object store.
UTILITIES = ("awk", "cat", "cp", "date", "find", "grep", "mkdir", "mktemp", "mv", "rm", "sed", "sleep", "tee",
             "timeout", "tr")
# The manual tells once how its tools get certificates and a user, and leaves these options out of the recipes.
WRAPPERS = {
    "redraft-admin": """[ "$1" != backup ] || set -- --user backup --pass secret-of-backup "$@"
        if [ "$BARE_PORT" ]; then set -- -p "$BARE_PORT" "$@"
        else set -- -p "$TLS_PORT" --tls $CERTIFICATES "$@"; fi""",
    "redis-cli": """[ "$BARE_PORT" ] || case " $* " in
          *" -s "* | *" --cacert "* | *" -p $REDIS_PORT "*) ;;
          *) set -- -e -c --tls $CERTIFICATES -p "$TLS_PORT" "$@" ;;
        esac""",
}


class Machine(Process):
    """A folder stands for the machine's root directory. The node starts from the packaged redraft.conf.

    A bare machine gets only a port and small files, instead of TLS and all other features."""

    def __init__(self, cluster, is_bare):
        self.is_bare = is_bare
        port, self.tls_port, self.proxy_port, self.http_port = free_ports(4)
        self.root = cluster.directory / f"machine-{port}"
        self.configuration = self.root / "etc/redraft/redraft.conf"
        super().__init__(self.root / "var/lib/redraft", port, [SERVER, self.configuration, *cluster.threads])
        (self.root / "tmp").mkdir()
        shutil.copytree(cluster.certificates, self.configuration.parent)
        self.configure(self.localize((ROOT / "packaging/redraft.conf").read_text()), f"port {port}", 'logfile ""',
                       "log-segment-size 2mb", "disk-reserve 1mb")
        if is_bare:
            return
        self.configure(self.localize(pages.find("tls.md", "tls-port 6390")).replace("6390", str(self.tls_port)),
                       f"proxy-port {self.proxy_port}", f"http-port {self.http_port}",
                       f"requirepass {PASSWORD}", "cluster-secret of-the-nodes", "enable-debug-command yes",
                       f"archive-dir {self.root}/archive", "archive-interval 1", "snapshot-tail-entries 1",
                       "election-timeout 5000")

    def configure(self, *lines):
        with open(self.configuration, "a") as file:
            print(*lines, sep="\n", file=file)

    def localize(self, text):
        return re.sub(r"(?<![\w/])/(etc|var|tmp|mnt|data)/", rf"{self.root}/\1/", text)

    def connect(self, **options):
        connection = super().connect(**options)
        connection.call("AUTH", PASSWORD)
        return connection

    def empty_disk(self):
        self.kill()
        shutil.rmtree(self.directory)
        self.directory.mkdir()


class PackagedCluster(Growing):
    """`nodes` are the machines of the current members."""

    def __init__(self):
        super().__init__(0)
        self.certificates, self.programs = self.directory / "certificates", self.directory / "bin"
        self.certificates.mkdir()
        authority = Authority(self.certificates)
        authority.sign("node")
        authority.sign("client")
        self.programs.mkdir()
        for name in UTILITIES:
            (self.programs / name).symlink_to(shutil.which(name))
        for name, program in (("redraft-admin", ADMIN.resolve()), ("redis-cli", shutil.which("redis-cli"))):
            (self.programs / name).write_text(f'#!/bin/sh\n{WRAPPERS[name]}\nexec {shlex.quote(str(program))} "$@"\n')
            (self.programs / name).chmod(0o755)

    def start(self):
        """Recipes start the nodes."""

    def add_machine(self, *configuration, is_bare=False):
        machine = Machine(self, is_bare)
        machine.configure(*configuration)
        self.nodes.append(machine)
        return machine

    def retire(self, machine):
        machine.stop()
        self.nodes.remove(machine)

    def wait_complete(self):
        """Waits until the voters are exactly `nodes` and have the same data. Returns the digest."""
        wanted = {node.port: "voter" for node in self.nodes}
        wait_for(lambda: {port: member["role"] for port, member in self.listed().items()} == wanted, "all voters", 60)
        return self.wait_equal()

    def paste(self, machine, recipe, replacements=None, environment=None):
        """Runs the recipe in a shell that stops at the first failure. Returns the exit status and the output."""
        words = {word: str(value) for word, value in (replacements or {}).items()}
        placeholder = "|".join(rf"(?<![\w-]){re.escape(word)}(?![\w-])" for word in words) or "(?!)"
        if outside := re.search(r"\d+\.\d+\.\d+\.\d+|HOST|-h |-p \d", re.sub(placeholder, "", recipe)):
            raise ValueError(f"the address at {outside[0]!r} was not replaced by loopback: {recipe}")
        script = re.sub(placeholder, lambda match: words[match[0]], machine.localize(recipe))
        ours, theirs = socket.socketpair()
        ours.settimeout(60 * SLOWDOWN)
        certificates = "--cacert {0}/ca.crt --cert {0}/client.crt --key {0}/client.key".format(self.certificates)
        variables = {**os.environ, "PATH": self.programs, "BASH_ENV": Path(__file__).with_name("stand_ins.bash"),
                     "SERVICE_MANAGER": str(theirs.fileno()), "STORES": self.directory / "stores",
                     "TMPDIR": machine.root / "tmp", "REDISCLI_AUTH": PASSWORD, "CERTIFICATES": certificates,
                     "TLS_PORT": str(machine.tls_port), "BARE_PORT": str(machine.port) if machine.is_bare else "",
                     **(environment or {})}
        keyboard, terminal = (open(fd, "r+b", buffering=0) for fd in pty.openpty())
        keyboard.write(b"y\n")  # the operator agrees if a command asks
        with ours, theirs, keyboard, terminal, tempfile.TemporaryFile() as output, subprocess.Popen(
                [shutil.which("bash"), "-e", "-o", "pipefail", "-c", script], stdin=terminal, stdout=output,
                stderr=output, cwd=machine.configuration.parent, env=variables, pass_fds=[theirs.fileno()],
                start_new_session=True) as shell:
            theirs.close()
            try:
                self.manage_service(machine, ours)
            except BaseException:
                os.killpg(shell.pid, signal.SIGKILL)
                raise
            shell.wait()
            output.seek(0)
            return shell.returncode, output.read().decode(errors="replace")

    @staticmethod
    def manage_service(machine, shell):
        """Plays systemd until the shell and every process that it started have ended."""
        with shell.makefile() as requests:
            for request in requests:
                if request == "stop redraft-server\n":
                    machine.stop()
                elif request in ("start redraft-server\n", "enable --now redraft-server\n"):
                    machine.start()
                elif request != "daemon-reload\n":
                    raise ValueError(f"no stand-in for systemctl {request}")
                shell.sendall(b"\n")
