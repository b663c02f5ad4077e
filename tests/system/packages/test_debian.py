"""Tests the Debian package on a minimal Debian 12: installation, three nodes started from its units, backup and
restore, the upgrade from 0.6.0, log rotation and removal. Also tests the tarball, and the image, which is built by
following the Containerfile without a container engine.

debootstrap creates the system, so this needs root, network access and several minutes, and only --long runs it. A
socket stands in for systemd.
"""

import atexit
import functools
import json
import lzma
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


@functools.cache
def bare_system():
    """Returns a minimal Debian 12 with the package and the tarball in its root directory."""
    directory = tempfile.mkdtemp(prefix="redraft-")
    atexit.register(shutil.rmtree, directory, ignore_errors=True)
    root = Path(directory) / "debian"
    run("debootstrap", "--variant=minbase", "bookworm", root)
    run("cmake", "--build", BUILD, "--target", "package", "tarball")
    for pattern, name in (("redraft-server_*.deb", "redraft.deb"), ("redraft-*.tar.gz", "redraft.tar.gz")):
        shutil.copy(max(BUILD.glob(pattern), key=lambda path: path.stat().st_mtime), root / name)
    return root


@unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "only with --long")
@unittest.skipUnless(os.geteuid() == 0 and shutil.which("debootstrap"), "needs root and debootstrap")
class BareDebian(unittest.TestCase):
    """Each test gets a fresh system in self.root, with the package file in it."""

    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="redraft-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.root = self.directory / "debian"
        run("cp", "-a", bare_system(), self.root)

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


class Tarball(BareDebian):
    def test_the_programs_need_only_glibc(self):
        self.run_inside("tar", "-xf", "/redraft.tar.gz", "-C", "/opt", "--strip-components", 1)
        libraries = self.run_inside("ldd", "/opt/bin/redraft-server", "/opt/bin/redraft-admin")
        outside = re.findall(r"=> (?!/opt/)\S*/(\S+)", libraries)
        self.assertEqual(set(outside) - {"libdl.so.2"}, {"libc.so.6", "libm.so.6"})
        port = free_ports(1)[0]
        node = Process(self.directory / "node", port,
                       self.inside("/opt/bin/redraft-server", "--port", port, "--bind", "127.0.0.1", "--dir", "/data"))
        node.start()
        self.addCleanup(node.kill)
        wait_for(lambda: node.connect().ask("SET", "k", "v"), "a write")
        self.run_inside("/opt/bin/redraft-admin", "-p", port, "backup", "/backup")
        self.assertIn("db0: keys=1", self.run_inside("/opt/bin/redraft-admin", "verify", "--restore", "/backup"))


class Package(BareDebian):
    def setUp(self):
        super().setUp()
        self.run_inside("apt-get", "update")

    def install(self, *more, file="/redraft.deb"):
        self.run_inside("apt-get", "install", "-y", "--no-install-recommends", file, *more)

    def admin(self, node, *words):
        return json.loads(self.run_inside("redraft-admin", "-p", node.port, "--json", *words))

    def wait_healthy(self, node):
        words = self.inside("redraft-admin", "-p", node.port, "status")
        wait_for(lambda: subprocess.run(words, capture_output=True).returncode == 0, "a healthy cluster", LIMIT_S)

    def make_old_package(self):
        """Repacks the package with the released server and packaging files of 0.6.0."""
        folder = self.directory / "old"
        run("dpkg-deb", "--raw-extract", self.path("/redraft.deb"), folder)
        (folder / "usr/bin/redraft-admin").unlink()
        (folder / "DEBIAN/md5sums").unlink()
        (folder / "usr/bin/redraft-server").write_bytes(
            lzma.decompress((ROOT / "tests/system/released/d6df3cc9/redraft-server.xz").read_bytes()))
        for name, source in (("etc/redraft/redraft.conf", "redraft.conf"), ("DEBIAN/postinst", "debian/postinst"),
                             ("DEBIAN/prerm", "debian/prerm"), ("DEBIAN/postrm", "debian/postrm")):
            (folder / name).write_text(run("git", "-C", ROOT, "show", f"d6df3cc9:packaging/{source}"))
        control = folder / "DEBIAN/control"
        control.write_text(re.sub(r"(?m)^Version: .*", "Version: 0.6.0", control.read_text()))
        run("dpkg-deb", "-Znone", "--build", folder, self.path("/old.deb"))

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

    def start_three_nodes(self):
        ports = free_ports(3)
        members = ",".join(f"{i + 1}=127.0.0.1:{port}@{port + PEER_PORT_OFFSET}" for i, port in enumerate(ports))
        for i, port in enumerate(ports):
            self.path(f"/etc/redraft/redraft-{port}.conf").write_text(
                f"include /etc/redraft/redraft.conf\nport {port}\nnode-id {i + 1}\ninitial-cluster {members}\n")
        return [self.start(port) for port in ports]

    def test_apt_upgrades_a_cluster_from_the_last_release(self):
        self.make_old_package()
        self.install(file="/old.deb")
        nodes = self.start_three_nodes()
        with wait_for(lambda: self.leader(nodes), "leader", LIMIT_S).connect() as connection:
            connection.ask("SET", "k", "from 0.6.0")
        self.install()
        self.assertEqual({one["version"] for one in self.admin(nodes[0], "status")["nodes"]}, {"0.6.0"})
        for position, node in enumerate(nodes):
            node.stop()
            nodes[position] = self.start(node.port)
            self.wait_healthy(nodes[position])
        self.admin(nodes[0], "upgrade", "finalize", "--yes")
        self.assertTrue(self.admin(nodes[0], "upgrade", "status")["complete"])
        with wait_for(lambda: self.leader(nodes), "leader", LIMIT_S).connect() as connection:
            self.assertEqual(connection.ask("GET", "k"), b"from 0.6.0")

    def test_the_package_installs_and_three_nodes_serve(self):
        self.install("logrotate")
        owner = self.run_inside("stat", "-c", "%U:%G %a", "/etc/redraft/redraft.conf", "/var/lib/redraft")
        self.assertEqual(owner.split("\n")[:2], ["redraft:redraft 640", "redraft:redraft 750"])
        nodes = self.start_three_nodes()
        self.assertNotEqual(os.stat(f"/proc/{nodes[0].pid}").st_uid, 0)
        leader = wait_for(lambda: self.leader(nodes), "leader", LIMIT_S)
        with leader.connect() as connection:
            self.assertEqual(connection.ask("SET", "k", "v"), b"OK")
            connection.ask("CONFIG", "SET", "timeout", 77)
            connection.ask("CONFIG", "REWRITE")
        self.assertIn("timeout 77", self.path(f"/etc/redraft/redraft-{leader.port}.conf").read_text())
        self.wait_healthy(leader)
        self.admin(nodes[0], "backup", "/backup")
        self.assertEqual(self.admin(leader, "verify", "--restore", "/backup")["keys"], 1)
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
        enabled = self.path("/etc/systemd/system/multi-user.target.wants/redraft-server@1.service")
        enabled.parent.mkdir(parents=True, exist_ok=True)
        enabled.symlink_to("/usr/lib/systemd/system/redraft-server@.service")
        self.install("--reinstall")
        self.assertEqual(configuration.read_text(), "port 1\n")
        self.assertEqual([line for line in told.read_text().splitlines() if line.startswith("restart")],
                         ["restart redraft-server@1.service", "restart redraft-server@2.service"])
        self.run_inside("apt-get", "purge", "-y", "redraft-server")
        self.assertIn("stop redraft-proxy.service redraft-server*.service", told.read_text())
        self.assertFalse(configuration.exists())
        self.assertFalse(enabled.is_symlink())
        self.assertFalse(self.path("/usr/bin/redraft-server").exists())
        self.assertTrue(self.path(f"/var/lib/redraft-{port}/identity").exists())
