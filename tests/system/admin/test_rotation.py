"""Every credential changes under load, and a leader is killed after each step. No client may notice."""

import contextlib
import random
import re
import shutil
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from admin.admin_tool import ask
from cluster import Process, Proxied, StandaloneProxy, free_ports, fresh_seed, wait_for
from manual import pages
from sessions.failures import leader_of, wait_until_whole
from shards.sharded import Sharded
from tls.certificates import Authority


def replace_line(file, name, value):
    file.write_text(re.sub(rf"(?m)^{name} .*\n", "", file.read_text()) + f"{name} {value}\n")


class Rotation(unittest.TestCase):
    """The nodes reach each other by TLS, and so does the proxy. The test itself uses their plain ports."""

    def start(self, shards):
        self.random = random.Random(fresh_seed())
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "live").mkdir()
        self.authorities = []
        for name in ("old", "new"):
            (self.folder / name).mkdir()
            self.authorities.append(Authority(self.folder / name))
            self.authorities[-1].sign("server")
        self.trust(0)
        self.use_certificate(0)
        tls = "".join(f"tls-{name}-file {self.folder}/live/{name}\n" for name in ("ca-cert", "cert", "key"))
        common = f"{tls}tls-cluster yes\nproxy-secret proxy-old\n"

        def prepare(group):
            for node, port in zip(group, free_ports(3)):
                node.tls_port, file = port, self.folder / f"{node.port}.conf"
                file.write_text(f"{common}cluster-secret cluster-old\ntls-port {port}\n")
                node.command.insert(1, str(file))

        self.cluster = self.enterContext(Sharded(0, short_timeout=True))
        for shard in range(shards):
            meet = ("--initial-slots", "none", "--meet", f"127.0.0.1:{self.cluster.nodes[0].port}") if shard else ()
            self.cluster.start_group(3, *meet, prepare=prepare)
        self.first = self.cluster.nodes[0]
        if shards > 1:
            wait_for(lambda: len(ask("shard", "list", at=self.first, status=None).get("shards", ())) == shards,
                     "shards")
            ask("shard", "rebalance", at=self.first)
        self.on_each("ACL", "SETUSER", "app", "on", ">first", "~*", "&*", "+@all")
        self.proxy_file = self.folder / "proxy.conf"
        self.proxy_file.write_text(common)
        self.proxy = StandaloneProxy([node.tls_port for node in self.cluster.groups[0]])
        self.proxy.command.insert(2, str(self.proxy_file))
        self.enterContext(self.proxy)

    def trust(self, *numbers):
        text = "".join(Path(self.authorities[number].certificate()).read_text() for number in numbers)
        (self.folder / "live/ca-cert").write_text(text)

    def use_certificate(self, number):
        shutil.copy(self.authorities[number].key("server"), self.folder / "live/key")
        shutil.copy(self.authorities[number].certificate("server"), self.folder / "live/cert")

    @contextlib.contextmanager
    def reloading(self):
        def counts():
            return [one.log.read_text().count("Reloaded the TLS") for one in (*self.cluster.nodes, self.proxy)]
        before = counts()
        yield
        wait_for(lambda: all(now > then for now, then in zip(counts(), before)), "reloaded certificates")

    def on_each(self, *words, nodes=None):
        for node in nodes or self.cluster.nodes:
            with node.connect() as connection:
                connection.ask(*words)
                connection.ask("CONFIG", "REWRITE")

    def fail_over(self):
        for group in self.cluster.groups:
            leader = leader_of(group)
            leader.kill()
            leader.start()
            wait_until_whole(group)

    def problems(self):
        return " ".join(problem["what"] for problem in ask("status", at=self.first, status=None)["problems"])

    def client(self):
        connection = self.enterContext(self.proxy.connect())
        connection.ask("AUTH", "app", "first")
        return connection

    def change_secret(self, kind):
        """The page's steps use cluster-secret-also, and hold for proxy-secret-also too."""
        steps = [pages.find("security.md", part) for part in ("cluster-secret-also NEW", "-also OLD", '-also ""')]
        accept, swap, remove = (
            [word.strip('"') for word in step.replace("cluster", kind).replace("NEW", f"{kind}-new")
             .replace("OLD", f"{kind}-old").split()[1:]] for step in steps)
        self.on_each(*accept)
        self.fail_over()
        *others, last = self.random.sample(self.cluster.nodes, len(self.cluster.nodes))
        self.on_each(*swap, nodes=others)
        wait_for(lambda: re.search(rf"old {kind}-secret is still used by node \d+ \(127.0.0.1:{last.port}\)(\.|, the)",
                                   self.problems()), "the last node")
        self.fail_over()
        self.on_each(*swap, nodes=[last])
        if kind == "proxy":
            wait_for(lambda: f"still used by the proxy at 127.0.0.1:{self.proxy.port}." in self.problems(), "the proxy")
            replace_line(self.proxy_file, "proxy-secret", "proxy-new")
        wait_for(lambda: f"use one {kind}-secret" in self.problems(), "one secret")
        self.on_each(*remove)
        self.fail_over()

    def rotate(self, shards):
        self.start(shards)
        idle, watcher, subscriber, stopped = self.client(), self.client(), self.client(), threading.Event()
        watcher.ask("WATCH", "watched")
        subscriber.ask("SUBSCRIBE", "news")
        own_id = idle.ask("CLIENT", "ID")

        def count(connection, key):
            total = 0
            while not stopped.is_set():
                total += 1
                self.assertEqual(connection.ask("INCR", key), total)

        with ThreadPoolExecutor() as pool:
            counters = [pool.submit(count, self.client(), key) for key in "abc"]
            try:
                for change in (lambda: self.trust(0, 1), lambda: self.use_certificate(1), lambda: self.trust(1)):
                    with self.reloading():
                        change()
                    self.assertNotIn("not trusted", self.problems())
                    self.fail_over()
                for kind in ("cluster", "proxy"):
                    self.change_secret(kind)
                self.on_each("ACL", "SETUSER", "app", "resetpass", ">second")
                self.fail_over()
            finally:
                stopped.set()
        for counter in counters:
            counter.result()
        self.assertEqual((idle.ask("CLIENT", "ID"), idle.ask("ACL", "WHOAMI")), (own_id, b"app"))
        self.assertEqual([idle.ask("GET", key) is None for key in "abc"], [False] * 3)
        self.assertTrue(idle.call("AUTH", "app", "first").is_error)
        idle.ask("PUBLISH", "news", "done")
        self.assertEqual(subscriber.read().plain(), [b"message", b"news", b"done"])
        watcher.ask("MULTI")
        watcher.ask("SET", "watched", 1)
        self.assertEqual(len(watcher.ask("EXEC")), 1)
        self.assertNotIn("secret", self.problems())

    def test_a_ca_that_would_cut_everybody_off_is_not_used(self):
        self.start(1)
        client = self.client()
        self.trust(1)
        wait_for(lambda: self.problems().count("no CA in tls-ca-cert-file") == 4, "three nodes and the proxy")
        ask("leader", "transfer", at=self.first)
        self.assertEqual(client.ask("INCR", "a"), 1)
        self.assertIn(b"main port of each node", client.call("CONFIG", "SET", "proxy-secret", "other").value)

    def test_status_names_a_proxy_that_has_missed_the_new_ca(self):
        self.start(1)
        self.proxy.stop()
        shutil.copytree(self.folder / "live", self.folder / "forgotten")
        self.proxy_file.write_text(self.proxy_file.read_text().replace("/live/", "/forgotten/"))
        self.proxy.start()
        wait_for(lambda: self.proxy.get("/readyz")[0] == 200, "ready proxy")
        client = self.client()
        self.assertEqual(client.ask("INCR", "a"), 1)
        self.trust(0, 1)
        self.use_certificate(1)
        proxy = f"the proxy at 127.0.0.1:{self.proxy.port}"
        wait_for(lambda: f"not trusted by {proxy}" in self.problems(), "a proxy that refuses the nodes")
        self.trust(1)
        wait_for(lambda: self.problems().count(f"The CA of {proxy} is not trusted") == 3, "nodes that refuse it")
        self.assertRegex(client.call("GET", "a").value, b"^CLUSTERDOWN", "the old CA has proven the proxy's link")

    def test_one_shard(self):
        self.rotate(1)

    def test_three_shards(self):
        self.rotate(3)


class Logins(unittest.TestCase):
    def test_a_failover_keeps_exactly_the_logins_that_one_redis_keeps(self):
        with Proxied(short_timeout=True) as cluster, StandaloneProxy(cluster.nodes) as proxy:
            admin, spared = self.enterContext(cluster.connect()), cluster.followers()[0]
            for user in ("off", "again"):
                admin.ask("ACL", "SETUSER", user, "on", ">word", "~*", "+@all")
            clients = []
            for port in (proxy.port, spared.proxy_port):
                early, off, reset, again = (self.enterContext(Process(cluster.directory, port, ()).connect())
                                            for _ in range(4))
                early.ask("PING")
                off.ask("HELLO", 3, "AUTH", "off", "word")
                reset.ask("AUTH", "off", "word")
                again.ask("AUTH", "again", "word")
                clients.append((early, off, reset, again))
            admin.ask("CONFIG", "SET", "requirepass", "word")
            admin.ask("ACL", "SETUSER", "off", "off", "resetpass")
            admin.ask("ACL", "DELUSER", "again")
            admin.ask("ACL", "SETUSER", "again", "on", ">other", "~*", "+@all")
            for _, _, reset, _ in clients:
                reset.ask("RESET")
            next(node for node in cluster.nodes if node.port == admin.port).kill()
            for early, off, reset, again in clients:
                self.assertEqual((early.ask("ACL", "WHOAMI"), off.ask("ACL", "WHOAMI")), (b"default", b"off"))
                self.assertRegex(reset.call("GET", "key").value, b"^NOAUTH")
                self.assertTrue(again.at_end())
