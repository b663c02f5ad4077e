"""Cases in which a sentence or an exit status of redraft-admin would be false."""

import json
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from admin.admin_tool import LIMIT_S, ask, command, run
from cluster import PEER_PORT_OFFSET, SERVER, Cluster, Growing, RedisServer, free_ports, wait_for
from http_port import get
from shards import sharded
from shards.sharded import NO_SLOTS, Sharded


def address(node):
    return f"127.0.0.1:{node.port}"


class OneNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.node, = cls.cluster.nodes

    def test_a_result_that_cannot_be_written_is_a_failure(self):
        for words in (("status",), ("member", "list", "--json"), ("export", "-"), ("report", "-"), ("--help",)):
            for redirection in (">&-", ">/dev/full"):
                with self.subTest((words, redirection)):
                    done = subprocess.run(["sh", "-c", f'"$@" {redirection}', "sh", *command(words, self.node)],
                                          capture_output=True, timeout=LIMIT_S)
                    self.assertEqual(done.returncode, 1, done.stderr)

    def test_healthy_does_not_claim_a_spare_voter(self):
        self.assertIn("healthy.\nIt has no spare voter", run("status", at=self.node)[1])

    def test_a_report_names_what_it_lacks(self):
        sharded.ask(self.node, "ACL", "SETUSER", "viewer", "on", ">secret", "+info")
        file = self.cluster.directory / "report"
        self.assertEqual(ask("report", file, at=self.node)["missing"], [])
        self.assertEqual(len(ask("report", file, "--user", "viewer", "-a", "secret", at=self.node)["missing"]), 3)

    def test_no_cutover_into_too_little_memory(self):
        with RedisServer("--repl-diskless-sync-delay", 0) as redis:
            sharded.ask(redis, "DEBUG", "POPULATE", 1000, "key", 3000)
            sharded.ask(self.node, "CONFIG", "SET", "maxmemory", "1mb", "maxmemory-policy", "allkeys-lru")
            self.assertIn("maxmemory", ask("migrate", address(redis), "--yes", at=self.node, status=1)["error"])
            self.assertEqual(sharded.ask(redis, "SET", "still", "writable"), b"OK")
            sharded.ask(self.node, "CONFIG", "SET", "maxmemory", 0)
            self.assertEqual(ask("migrate", address(redis), "--yes", at=self.node)["keys"], 1001)


class Files(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="admin-")))

    def test_a_valid_configuration_starts(self):
        file, socket = self.directory / "redraft.conf", self.directory / "socket"
        port, = free_ports(1)
        for line in (f"http-port {port + PEER_PORT_OFFSET}", f"proxy-port {port + PEER_PORT_OFFSET}",
                     "port 60000\njoin wait", f"unixsocket {self.directory}/{'long' * 30}"):
            with self.subTest(line):
                file.write_text(f"dir {self.directory}/data\nbind 127.0.0.1\nport {port}\n{line}\n")
                ask("config", "check", file, status=1)
                self.assertEqual(subprocess.run([SERVER, file], capture_output=True, timeout=60).returncode, 1)
                shutil.rmtree(self.directory / "data", ignore_errors=True)
        file.write_text(f"unixsocket {socket}\nproxy-unixsocket {socket}\n")
        ask("config", "check", file, status=1)
        file.write_text("unixsocket /nonexistent/socket\n")
        self.assertIn("is valid, but see the warnings", run("config", "check", file)[1])

    def test_created_certificates_exist_and_are_valid_as_long_as_said(self):
        create = ("cert", "create", "--dir", self.directory)
        ask(*create, "node,10.0.0.1", "node,10.0.0.2", status=64)
        ask(*create, "first", "--days", 4000)
        ask(*create, "second", "--days", 4000)
        self.assertIn("expires within", ask(*create, "third", "--days", 5000, status=1)["error"])
        for suffix in ("crt", "key"):
            shutil.copy(self.directory / f"first.{suffix}", self.directory / f"ca.{suffix}")
        self.assertIn("not the certificate of a CA", ask(*create, "third", status=1)["error"])
        self.assertEqual(list(self.directory.glob("third*")), [])


class Joining(unittest.TestCase):
    def test_member_add_asks_for_the_peer_port_and_takes_no_other_cluster(self):
        with Growing(1, ["--cluster-enabled", "yes"]) as cluster:
            first, = cluster.nodes
            other = cluster.new_node(*Cluster.sizes)
            waiting = cluster.new_node("--join", "wait", "--peer-port", free_ports(1)[0], *Cluster.sizes)
            cluster.left += [other, waiting]
            wait_for(lambda: run("status", at=other)[0] == 0, "another cluster")
            self.assertIn("--join wait", ask("member", "add", address(other), at=first, status=1)["error"])
            self.assertEqual(ask("shard", "list", at=first)["shards"], [])
            ask("member", "add", address(waiting) + "@x", at=first, status=64)
            wait_for(lambda: "is joining" in run("status", at=waiting)[1], "a waiting node")
            for _ in range(2):
                self.assertEqual(len(ask("member", "add", address(waiting), at=first)["members"]), 2)

    def test_a_shard_is_added_over_tls_and_the_page_follows_it(self):
        with Sharded(0) as cluster:
            keys = cluster.directory / "tls"
            ask("cert", "create", "--dir", keys, "node")
            tls = ("--tls-cert-file", keys / "node.crt", "--tls-key-file", keys / "node.key",
                   "--tls-auth-clients", "no")
            nodes = []
            for options in (("--cluster-enabled", "yes"), NO_SLOTS):
                tls_port, http_port = free_ports(2)
                node, = cluster.start_group(1, *options, *tls, "--tls-port", tls_port, "--http-port", http_port)
                node.tls_port, node.http_port = tls_port, http_port
                nodes.append(node)
            first, second = nodes

            def page():
                return json.loads(get(first, "/status.json")[1])

            def wait_for_event(text):
                wait_for(lambda: text in [event["text"] for event in page()["events"]], text)
            wait_for(lambda: page()["ready"], "the first sample")
            ask("shard", "add", f"127.0.0.1:{second.tls_port}", "-y", "-p", first.tls_port, "--tls", "--insecure")
            ask("shard", "rebalance", at=first)
            wait_for_event("Shard 2 joined the cluster.")
            wait_for_event("Slots have moved: shard 1 has 8192, shard 2 has 8192.")
            wait_for(lambda: page()["shards"][1]["http_port"] == second.http_port, "the link to the other shard")
            ask("shard", "remove", 2, "-y", at=first)
            wait_for(lambda: run("status", at=second)[0] == 2, "an unavailable shard that has left")
            wait_for_event("Shard 2 was removed.")

    def test_a_detached_shard_does_not_speak_for_the_cluster(self):
        with Sharded(2) as cluster:
            first, second = cluster.nodes
            second.stop()
            self.assertIn("figures may be outdated", run("shard", "list", at=first)[1])
            self.assertFalse(ask("upgrade", "status", at=first)["complete"])
            first.stop()
            ask("recover", second.directory, "--yes")
            second.start()

            def state():
                with second.connect() as connection:
                    return connection.info("raft").get("raft_shard_state")
            wait_for(lambda: state() == "reattaching", "a shard that cannot reach the others")
            ask("status", at=second, status=2)
            for words in (("shard", "list"), ("upgrade", "status")):
                self.assertIn("not part of its cluster", ask(*words, at=second, status=1)["error"])


if __name__ == "__main__":
    unittest.main()
