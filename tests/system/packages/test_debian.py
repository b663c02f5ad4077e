"""Tests the Debian package on a minimal Debian 12: installation, three nodes started from its units, log rotation and
removal. Also tests the image, built by following the Containerfile without a container engine.

debootstrap creates the system, so this needs root, network access and several minutes, and only --long runs it. A
socket stands in for systemd.
"""

import json
import os
import re
import shlex
import shutil
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import BUILD, PEER_PORT_OFFSET, ROOT, Process, free_ports, wait_for

LIMIT_S = 60
# /proc is mounted for this process only, and disappears with it.
ENTER = 'mount -t proc proc "$0/proc" && exec chroot --userspec="$1" "$0" "${@:2}"'
SYSTEMCTL = """#!/bin/sh
echo "$*" >>/systemctl.log
[ "$1" != list-units ] || printf '%s loaded active running\\n' redraft-server@1.service redraft-server@2.service
"""


def run(*words):
    done = subprocess.run([str(word) for word in words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True,
                          env={"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin", "DEBIAN_FRONTEND": "noninteractive"})
    if done.returncode != 0:
        raise AssertionError(f"{shlex.join(map(str, words))}:\n{done.stdout[-3000:]}")
    return done.stdout


@unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "only with --long")
@unittest.skipUnless(os.geteuid() == 0 and shutil.which("debootstrap"), "needs root and debootstrap")
class BareDebian(unittest.TestCase):
    """Each test gets a fresh system in self.root, with the package file in it."""

    @classmethod
    def setUpClass(cls):
        directory = tempfile.mkdtemp(prefix="redraft-")
        cls.addClassCleanup(shutil.rmtree, directory, ignore_errors=True)
        cls.made = Path(directory) / "debian"
        run("debootstrap", "--variant=minbase", "bookworm", cls.made)
        run("cmake", "--build", BUILD, "--target", "package")
        shutil.copy(max(BUILD.glob("redraft-server_*.deb"), key=lambda path: path.stat().st_mtime),
                    cls.made / "redraft.deb")

    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="redraft-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.root = self.directory / "debian"
        run("cp", "-a", self.made, self.root)

    def path(self, name):
        return self.root / str(name).lstrip("/")

    def inside(self, *words, user="root:root"):
        return ["unshare", "--mount", "bash", "-c", ENTER, str(self.root), user, *map(str, words)]

    def run_inside(self, *words):
        return run(*self.inside(*words))


class Image(BareDebian):
    def stage(self):
        """Returns the instructions of the last stage as [(name, rest)]."""
        text = (ROOT / "Containerfile").read_text().replace("\\\n", "")
        return re.findall(r"^([A-Z]+) (.*)$", text[text.rindex("\nFROM"):], re.MULTILINE)

    def test_the_image_serves_clients(self):
        said = {}
        for name, rest in self.stage():
            said[name] = rest
            if name == "RUN":
                self.run_inside("sh", "-c", rest)
            if name == "COPY" and not rest.startswith("--from"):  # the first stage's output is already there
                source, target = rest.split()
                shutil.copy(ROOT / source, self.path(target))
        port = free_ports(1)[0]
        words = json.loads(said["ENTRYPOINT"]) + json.loads(said["CMD"]) + ["--port", str(port), "--bind", "127.0.0.1"]
        node = Process(self.directory / "node", port,
                       self.inside("sh", "-c", f"cd {said['WORKDIR']} && exec {shlex.join(words)}"))
        node.start()
        self.addCleanup(node.kill)
        node.wait_ready()
        self.assertEqual(self.run_inside("redis-cli", "-p", port, "SET", "k", "v"), "OK\n")
        self.assertTrue(self.path(said["VOLUME"] + "/identity").exists())
        self.assertEqual(node.stop(), 0)


class Package(BareDebian):
    def setUp(self):
        super().setUp()
        self.run_inside("apt-get", "update")
        self.install("logrotate")

    def install(self, *more):
        self.run_inside("apt-get", "install", "--reinstall", "-y", "--no-install-recommends", "/redraft.deb", *more)

    def service(self, unit, instance):
        """The settings of a unit."""
        text = self.path(f"/usr/lib/systemd/system/{unit}").read_text().replace("%i", instance)
        return dict(line.split("=", 1) for line in text.splitlines() if "=" in line and not line.startswith("#"))

    def start(self, port):
        """Starts the node of redraft-server@PORT.service, and waits for its readiness notification to systemd."""
        settings = self.service("redraft-server@.service", str(port))
        user, group = settings["User"], settings["Group"]
        self.run_inside("install", "-d", "-o", user, "-g", group, f"/var/lib/{settings['StateDirectory']}")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            path = self.path(f"/run/{port}.notify")
            path.unlink(missing_ok=True)
            manager.bind(str(path))
            path.chmod(0o777)
            manager.settimeout(LIMIT_S)
            command = self.inside(*shlex.split(settings["ExecStart"]), user=f"{user}:{group}")
            node = Process(self.directory / str(port), port, command,
                           {"NOTIFY_SOCKET": f"/run/{port}.notify"})
            node.start()
            self.addCleanup(node.kill)
            while b"READY=1" not in manager.recv(4096):
                pass
        return node

    def test_the_package_installs_and_three_nodes_serve(self):
        owner = self.run_inside("stat", "-c", "%U:%G %a", "/etc/redraft/redraft.conf", "/var/lib/redraft")
        self.assertEqual(owner.split("\n")[:2], ["root:redraft 640", "redraft:redraft 750"])
        ports = free_ports(3)
        members = ",".join(f"{i + 1}=127.0.0.1:{port}@{port + PEER_PORT_OFFSET}" for i, port in enumerate(ports))
        for i, port in enumerate(ports):
            self.path(f"/etc/redraft/redraft-{port}.conf").write_text(
                f"include /etc/redraft/redraft.conf\nport {port}\nnode-id {i + 1}\ninitial-cluster {members}\n")
        nodes = [self.start(port) for port in ports]
        self.assertNotEqual(os.stat(f"/proc/{nodes[0].pid}").st_uid, 0)
        leader = wait_for(lambda: self.leader(nodes), "leader", LIMIT_S)
        with leader.connect() as connection:
            self.assertEqual(connection.ask("SET", "k", "v"), b"OK")
        self.rotate(leader)
        leader.kill()
        nodes.remove(leader)
        leader = wait_for(lambda: self.leader(nodes), "leader after a fall", LIMIT_S)
        with leader.connect() as connection:
            self.assertEqual(connection.ask("GET", "k"), b"v")
        for node in nodes:
            node.stop()
        self.upgrade_and_remove(leader.port)

    def leader(self, nodes):
        for node in nodes:
            with node.connect(timeout=2) as connection:
                if connection.ask("ROLE")[0] == b"master" and not connection.call("EXISTS", "k").is_error:
                    return node
        return None

    def rotate(self, node):
        log = self.path(f"/var/log/redraft/redraft-server-{node.port}.log")
        self.assertIn("Ready to accept connections", log.read_text())
        self.run_inside("logrotate", "--force", "/etc/logrotate.d/redraft-server")
        with node.connect() as connection:
            connection.ask("EVAL", "redis.log(redis.LOG_WARNING, 'after the turn')", 0)
        self.assertEqual(log.read_text().count("\n"), 1)
        self.assertIn("Ready to accept connections", log.with_name(log.name + ".1").read_text())

    def upgrade_and_remove(self, port):
        self.path("/run/systemd/system").mkdir(parents=True)
        self.path("/usr/bin/systemctl").write_text(SYSTEMCTL)
        self.path("/usr/bin/systemctl").chmod(0o755)
        told = self.path("/systemctl.log")
        configuration = self.path("/etc/redraft/redraft.conf")
        configuration.write_text("port 1\n")
        self.install()
        self.assertEqual(configuration.read_text(), "port 1\n")
        self.assertEqual([line for line in told.read_text().splitlines() if line.startswith("restart")],
                         ["restart redraft-server@1.service", "restart redraft-server@2.service"])
        self.run_inside("apt-get", "purge", "-y", "redraft-server")
        self.assertIn("stop redraft-server*.service", told.read_text())
        self.assertFalse(configuration.exists())
        self.assertFalse(self.path("/usr/bin/redraft-server").exists())
        self.assertTrue(self.path(f"/var/lib/redraft-{port}/identity").exists())
