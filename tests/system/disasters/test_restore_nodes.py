"""redraft-admin restore --nodes: all disks are lost, and one command brings the data back over the network."""

import os
import select
import socket
import subprocess
import threading
import unittest

from admin import admin_tool as admin
from cluster import SLOWDOWN, free_ports, wait_for
from disasters.waiting_groups import Waiting, addresses, info, lose_disks, wait_until_waiting
from shards.sharded import NO_SLOTS, ask, call
from tls.certificates import Authority

KEYS = [f"key:{number}" for number in range(20)]


class Tripwire:
    """Relays connections to a node, and calls `trip` instead of passing on the first request that contains `word`."""

    def __init__(self, node):
        self.node, self.word, self.trip = node, None, None
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        try:
            while True:
                threading.Thread(target=self.relay, args=(self.listener.accept()[0],), daemon=True).start()
        except OSError:
            return

    def relay(self, client):
        try:
            with client, socket.create_connection(("127.0.0.1", self.node.port)) as server:
                while True:
                    source = select.select([client, server], [], [])[0][0]
                    if not (data := source.recv(1 << 20)):
                        return
                    if source is client and self.word and self.word in data:
                        self.word = None
                        return self.trip()
                    (server if source is client else client).sendall(data)
        except OSError:
            return


def write_keys(cluster, value):
    for key in KEYS:
        assert cluster.call("SET", key, value) == b"OK"


def values(cluster):
    return {cluster.call("GET", key) for key in KEYS}


class OneGroup(unittest.TestCase):
    def test_three_nodes_with_tls_and_another_password(self):
        with Waiting("--cluster-secret", "secret", "--tls-cluster", "yes", "--requirepass", "configured") as cluster:
            authority = Authority(cluster.directory)
            authority.sign("server")
            cluster.options += [*authority.server_options()]
            nodes = cluster.group(3, "--tls-auth-clients", "no")
            environment = {"REDISCLI_AUTH": "configured"}
            admin.ask("bootstrap", at=nodes[2], environment=environment)
            leader = next(node for node in nodes if info(node, password="configured")["raft_role"] == "leader")
            with leader.connect() as connection:
                connection.ask("AUTH", "configured")
                connection.ask("SET", "large", large := os.urandom(1_500_000))
                connection.ask("CONFIG", "SET", "requirepass", "restored")
            backup = cluster.directory / "backup"
            admin.ask("-a", "restored", "backup", backup, at=leader)
            tls_ports = free_ports(3)
            for node, port in zip(nodes, tls_ports):
                node.command += ["--tls-port", str(port)]
            lose_disks(nodes)
            wait_until_waiting(nodes, "configured")
            self.assertIn("NOAUTH", call(nodes[0], "CLUSTER", "BOOTSTRAP", "BEGIN", 1))

            restore = ("restore", backup, "--nodes", f"127.0.0.1:{tls_ports[1]},127.0.0.1:{tls_ports[0]}", "--tls",
                       "--cacert", authority.certificate(), "--yes")
            self.assertIn("Cannot log in", admin.ask(*restore, status=1)["error"])
            admin.ask(*restore, environment=environment)
            self.assertIn("WRONGPASS", call(nodes[2], "AUTH", "restored"))
            status = admin.ask("status", at=nodes[2], environment=environment)
            self.assertEqual([node["voter"] for node in status["nodes"]], [True] * 3)
            nodes[0].kill()

            def read():
                with nodes[1].connect() as connection:
                    connection.ask("AUTH", "configured")
                    connection.ask("READONLY")
                    return connection.ask("GET", "large")
            self.assertEqual(wait_for(read, "read without the restored node"), large)

    def test_nodes_without_a_password_get_that_of_the_backup(self):
        with Waiting() as cluster:
            nodes = cluster.group(3)
            admin.ask("bootstrap", at=nodes[0])
            ask(cluster.leader(nodes), "CONFIG", "SET", "requirepass", "restored")
            admin.ask("-a", "restored", "backup", backup := cluster.directory / "backup", at=nodes[0])
            lose_disks(nodes)
            wait_until_waiting(nodes)
            restore = ("restore", backup, "--nodes", addresses(nodes[0]), "--yes")
            self.assertIn("--restored-pass", admin.ask(*restore, status=1)["error"])
            admin.ask(*restore, "--restored-pass", "restored")
            self.assertEqual([call(node, "AUTH", "restored") for node in nodes], [b"OK"] * 3)

    def test_refusals_and_sources(self):
        with Waiting() as cluster:
            archive, backup, scratch = (cluster.directory / name for name in ("archive", "backup", "scratch"))
            scratch.mkdir()
            node, = cluster.group(1, "--archive-dir", archive, "--archive-interval", 1, "--redirect-mode", "proxy")
            nodes = ("--nodes", addresses(node))

            def refusal(*words, status=1):
                return admin.ask("restore", *words, status=status, environment={"TMPDIR": str(scratch)})["error"]
            admin.ask("bootstrap", *nodes)
            write_keys(cluster, "early")
            admin.ask("backup", backup, at=node)
            write_keys(cluster, "late")
            self.assertIn("does not wait", refusal(backup, *nodes, "--yes"))
            self.assertIn("member of a cluster", call(node, "CLUSTER", "BOOTSTRAP", "BEGIN", 1))
            self.assertEqual(values(cluster), {b"late"})
            node.stop()
            lose_disks([node])

            self.assertIn("--yes", refusal(backup, *nodes))
            status, shown = admin.on_terminal("restore", backup, *nodes, typed="n\n")
            self.assertEqual((status, "writes of the old cluster are lost" in shown), (1, True), shown)
            for words in ((), (*nodes, "--dir", scratch), ("--nodes", "nowhere"), ("--nodes", addresses(node) + ",")):
                refusal(backup, *words, status=64)
            cut = cluster.directory / "cut"
            cut.write_bytes(backup.read_bytes()[:-9])
            self.assertIn("nothing was changed", refusal(cut, *nodes, "--yes", status=4))
            self.assertIn("disk is too full", call(node, "CLUSTER", "BOOTSTRAP", "BEGIN", 1 << 62))
            self.assertIn("has not received", call(node, "CLUSTER", "BOOTSTRAP", "INSTALL", "record"))
            with node.connect() as connection:
                for step, error in ((("WRITE", "../identity", 0, 0, ""), "no file of that name"),
                                    (("WRITE", "vote", 0, 0, "x"), "checksum"), (("WRITE", "vote", 1, 0, ""), "offset"),
                                    (("VERIFY", "record"), "not the directory")):
                    connection.ask("CLUSTER", "BOOTSTRAP", "BEGIN", 0)
                    self.assertIn(error, connection.call("CLUSTER", "BOOTSTRAP", *step).value.decode())

            pid = node.pid
            admin.ask("restore", archive, *nodes, "--yes")
            self.assertEqual((values(cluster), int(info(node, "server")["process_id"])), ({b"late"}, pid))
            write_keys(cluster, "after")
            self.assertIn("is complete", refusal(archive, *nodes, "--yes"))
            self.assertEqual(values(cluster), {b"after"})
            lose_disks([node])
            subprocess.run(admin.command(("restore", "-", *nodes, "--yes"), None), input=backup.read_bytes(),
                           check=True, capture_output=True, timeout=admin.LIMIT_S)
            self.assertEqual((values(cluster), list(scratch.iterdir())), ({b"early"}, []))


class Shards(unittest.TestCase):
    def test_the_tool_and_a_node_are_killed_at_each_step(self):
        with Waiting() as cluster:
            backup, other, scratch = (cluster.directory / name for name in ("backup", "other", "scratch"))
            scratch.mkdir()
            first = cluster.group(3, *NO_SLOTS)
            second, = cluster.group(1, *NO_SLOTS, "--meet", addresses(first[0]))
            admin.ask("bootstrap", "--nodes", addresses(first[0], second))
            ask(first[0], "CLUSTER", "ADDSLOTSRANGE", 0, 8191)
            ask(second, "CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
            cluster.wait_agreed()
            write_keys(cluster, "saved")
            for path in (backup, other):
                admin.ask("backup", path, at=second)
            write_keys(cluster, "lost")
            lose_disks(cluster.nodes)
            too_few = admin.ask("restore", backup, "--nodes", addresses(*first), "-y", status=1)
            self.assertIn("2 shards", too_few["error"])

            tripwire = Tripwire(second)
            self.addCleanup(tripwire.close)
            nodes = ("--nodes", addresses(first[2], tripwire))
            for word in (b"WRITE", b"VERIFY", b"INSTALL", b"INFO", b"FINISH"):
                tripped = threading.Event()
                tripwire.word, tripwire.trip = word, lambda: (tripped.set(), tool.wait())
                with subprocess.Popen(admin.command(("restore", backup, *nodes, "--yes"), None), stdout=subprocess.PIPE,
                                      stderr=subprocess.STDOUT, env={**os.environ, "TMPDIR": str(scratch)}) as tool:
                    wait_for(lambda: tripped.is_set() or tool.poll() is not None, word.decode(), 120)
                    tool.kill()
                    self.assertTrue(tripped.is_set(), tool.communicate(timeout=20 * SLOWDOWN)[0].decode())
                second.kill()
                second.start()
                if word == b"INSTALL":
                    self.assertIn("another source", admin.ask("restore", other, *nodes, "-y", status=1)["error"])
                    self.assertIn("interrupted restore", admin.ask("bootstrap", *nodes, status=1)["error"])
            result = admin.ask("restore", backup, *nodes, "--yes")
            self.assertEqual([group["shard"] for group in result["groups"]], [1, 2])
            self.assertEqual([node["voter"] for node in admin.ask("status", at=second)["nodes"]], [True] * 4)
            self.assertEqual(values(cluster), {b"saved"})
            wait_for(lambda: not list(scratch.iterdir()), "removal of the scratch directories")

            # The other shard has moved on, so this backup would mix two instants.
            lose_disks([second])
            self.assertIn("shard restore", admin.ask("restore", backup, *nodes, "--yes", status=1)["error"])
            self.assertEqual(ask(second, "CLUSTER", "BOOTSTRAP", "STATUS").split()[0], b"state:waiting")


class NamedGroups(unittest.TestCase):
    """The directives of these nodes do not tell their groups."""

    def setUp(self):
        self.cluster = self.enterContext(Waiting())
        self.backup = self.cluster.directory / "backup"

    def nodes(self, count, *options):
        return [self.cluster.group(1, *options)[0] for _ in range(count)]

    def voters(self, node):
        return [member["voter"] for member in admin.ask("status", at=node)["nodes"]].count(True)

    def test_refusals_and_smaller_groups(self):
        nodes = self.nodes(3)
        admin.ask("bootstrap", "--nodes", addresses(*nodes), "--voters", 3)
        self.assertEqual(self.voters(nodes[2]), 3)
        write_keys(self.cluster, "saved")
        admin.ask("backup", self.backup, at=nodes[0])
        lose_disks(nodes)
        other, = self.nodes(1, "--bootstrap", "yes")
        self.cluster.leader([other])

        def restore(*words, status):
            return admin.ask("restore", self.backup, "--yes", *words, status=status).get("error")
        for words, reason in (((addresses(*nodes[:2]),), "only 2 of the 3 voters"),
                              ((addresses(nodes[0], nodes[0], nodes[1]),), "only 2 of the 3 voters"),
                              ((addresses(*nodes), "--voters", 5), "only 3 of the 5 voters"),
                              ((addresses(*nodes[:2], other),), "does not wait"),
                              ((addresses(nodes[0]), "--nodes", addresses(nodes[1])), "names 2 groups")):
            self.assertRegex(restore("--nodes", *words, status=1), f"^Nothing was changed.*{reason}")
        self.assertIn("two groups", admin.ask("bootstrap", "--nodes", addresses(*nodes[:2]), "--nodes",
                                              addresses(*nodes[1:]), status=1)["error"])
        self.assertEqual({info(node)["raft_role"] for node in nodes}, {"waiting"})
        for step in ("FOUND", "JOIN"):
            self.assertIn("has a cluster", call(other, "CLUSTER", "BOOTSTRAP", step))
        restore("--nodes", addresses(nodes[1]), "--voters", 1, status=0)
        self.assertEqual((self.voters(nodes[1]), ask(nodes[1], "GET", KEYS[0])), (1, b"saved"))

    def test_a_cluster_that_has_shrunk_below_its_initial_cluster(self):
        *nodes, removed = self.cluster.group(3)
        admin.ask("bootstrap", at=removed)
        admin.ask("member", "remove", 3, "--yes", at=nodes[0])
        removed.kill()
        admin.ask("backup", self.backup, at=nodes[0])
        lose_disks(nodes)
        admin.ask("restore", self.backup, "--nodes", addresses(*nodes), "--yes")
        self.assertEqual(self.voters(nodes[1]), 2)

    def test_the_tool_and_the_nodes_are_killed_at_each_step(self):
        first, second = self.nodes(2, *NO_SLOTS), self.nodes(2, *NO_SLOTS, "--join", "wait")
        admin.ask("bootstrap", "--nodes", addresses(*first), "--nodes", addresses(*second))
        ask(first[0], "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        admin.ask("shard", "add", addresses(second[0]), "--yes", at=first[0])
        write_keys(self.cluster, "saved")
        admin.ask("backup", self.backup, at=first[0])
        lose_disks(self.cluster.nodes)
        tripwire = Tripwire(second[0])
        self.addCleanup(tripwire.close)
        restore = ("restore", self.backup, "--nodes", addresses(*first, tripwire, second[1]), "--yes")
        for word in (b"FOUND", b"VERIFY", b"INSTALL", b"INFO", b"FINISH"):
            tripped = threading.Event()
            tripwire.word, tripwire.trip = word, lambda: (tripped.set(), tool.wait())
            with subprocess.Popen(admin.command(restore, None), stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT) as tool:
                wait_for(lambda: tripped.is_set() or tool.poll() is not None, word.decode(), 120)
                tool.kill()
                self.assertTrue(tripped.is_set(), tool.communicate(timeout=20 * SLOWDOWN)[0].decode())
            for node in (first[1], *second):
                node.kill()
                node.start()
        admin.ask(*restore)
        self.assertEqual((self.voters(second[1]), values(self.cluster)), (4, {b"saved"}))
