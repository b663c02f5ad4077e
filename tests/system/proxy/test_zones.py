"""Proxies in the zone of a follower, whose reads that follower confirms (docs/internals/decisions/0040-read-marks.md).

The leader counts the reads that a mark has confirmed before their ReadIndex round. Those have taken one round trip.
"""

import signal
import tempfile
import unittest
from collections.abc import Callable, Sequence
from pathlib import Path

from cluster import SANITIZED, SERVER, Cluster, Process, Proxied, StandaloneProxy, free_ports, wait_for
from proxy.test_standalone_trust import SECRET, prove
from released.test_released import PREVIOUS, unpack_server
from resp import Connection, command
from shards.sharded import NO_SLOTS, SLOTS, Sharded, ask, cluster_info
from tls.certificates import Authority
from zones import Zones

ROUND_TRIP_MS = 20
SCRIPT = "return redis.call('GET', KEYS[1])"
# Each entry is a pipeline, and the number of its reads.
READS = (([("GET", "k")], 1), ([("EVAL", SCRIPT, 1, "k")], 1),
         ([("GET", "k"), ("PING",), ("WATCH", "k"), ("GET", "k"), ("UNWATCH",)], 3),
         ([("MULTI",), ("GET", "k"), ("TTL", "k"), ("EXEC",)], 1), ([("STRLEN", "k"), ("MGET", "k", "k")] * 50, 100))


def marked_reads(node: Process) -> int:
    with node.connect() as connection:
        return int(connection.info("raft")["raft_marked_reads_total"])


class Case(unittest.TestCase):
    def start(self, cluster: Cluster) -> Sequence[Process]:
        """Returns the nodes. Proxies are in the zone of the first, and the second leads."""
        self.enterContext(Zones(ROUND_TRIP_MS)).separate(cluster.nodes, cluster.nodes[0])
        self.enterContext(cluster).hand_over(cluster.nodes[1])
        return cluster.nodes

    def connect(self, node: Process, *options: object, server: Path = SERVER) -> Connection:
        proxy = StandaloneProxy([node], *options)
        proxy.command[0] = str(server)
        return self.enterContext(self.enterContext(proxy).connect())

    def run_reads(self, clients: Sequence[Connection]) -> int:
        """Returns the number of the reads."""
        for pipeline, _ in READS:
            for client in clients:
                client.send_raw(b"".join(command(*words) for words in pipeline))
            for client in clients:
                self.assertEqual([reply for _ in pipeline if (reply := client.read()).is_error], [])
        return len(clients) * sum(count for _, count in READS)

    def expect_marks(self, leader: Process, *clients: Connection) -> None:
        """The proxy needs a moment to choose the follower, and on a busy machine a mark can be late."""
        def all_are_marked() -> bool:
            before = marked_reads(leader)
            return self.run_reads(clients) == marked_reads(leader) - before
        wait_for(all_are_marked, "series of reads that are all confirmed by marks")

    def expect_fresh_reads(self, write: Callable[..., object], client: Connection) -> None:
        for _ in range(10):
            written = write("INCR", "k")
            self.assertEqual(int(client.ask("GET", "k")), written)

    def expect_no_marks(self, leader: Process, client: Connection) -> None:
        before = marked_reads(leader)
        with leader.connect() as writer:
            self.expect_fresh_reads(writer.ask, client)
        self.assertEqual(marked_reads(leader), before)


@unittest.skipIf(SANITIZED, "a build with a sanitizer has no delay_relay")
class OneShard(Case):
    def test_marks_confirm_all_kinds_of_reads_unless_the_leader_is_near(self) -> None:
        cluster = Proxied()
        near, leader, other = self.start(cluster)
        proxy = self.enterContext(StandaloneProxy([near]))
        clients = [self.enterContext(proxy.connect()) for _ in range(20)]
        self.expect_marks(leader, *clients)
        self.expect_marks(leader, self.enterContext(Connection(near.proxy_port)))
        with leader.connect() as writer:
            self.expect_fresh_reads(writer.ask, clients[0])
        self.expect_marks(cluster.hand_over(other), *clients)
        self.expect_no_marks(cluster.hand_over(near), clients[0])

    def test_reads_continue_while_the_near_follower_or_the_leader_fails(self) -> None:
        cluster = Cluster(short_timeout=True)
        near, leader, other = self.start(cluster)
        client = self.connect(near)
        for fault in (signal.SIGSTOP, signal.SIGKILL):
            self.expect_marks(leader, client)
            near.kill() if fault == signal.SIGKILL else near.signal(fault)
            self.expect_no_marks(leader, client)
            near.signal(signal.SIGCONT)
            cluster.start()
            cluster.hand_over(leader)
        leader.kill()
        self.expect_fresh_reads(client.ask, client)
        self.expect_marks(cluster.hand_over(other), client)

    def test_with_tls(self) -> None:
        authority = Authority(Path(self.enterContext(tempfile.TemporaryDirectory())))
        authority.sign("server")
        cluster, ports = Cluster(options=authority.server_options()), free_ports(3)
        for node, port in zip(cluster.nodes, ports):
            node.command += ["--tls-port", str(port)]
        _, leader, _ = self.start(cluster)
        proxy = self.enterContext(StandaloneProxy(ports[:1], "--tls-cluster", "yes", *authority.server_options()))
        self.expect_marks(leader, self.enterContext(proxy.connect()))

    def test_five_voters_need_their_rounds(self) -> None:
        near, leader, *_ = self.start(Cluster(5))
        self.expect_no_marks(leader, self.connect(near))

    def test_the_previous_release_in_each_place(self) -> None:
        for position in range(3):
            with self.subTest(position=position):
                old = unpack_server(PREVIOUS, Path(self.enterContext(tempfile.TemporaryDirectory())))
                cluster = Cluster()
                cluster.nodes[position].command[0] = str(old)
                near, leader, _ = self.start(cluster)
                client = self.connect(near)
                self.expect_marks(leader, client)
                with leader.connect() as writer:
                    self.expect_fresh_reads(writer.ask, client)
                    self.expect_fresh_reads(writer.ask, self.connect(near, server=old))
            self.doCleanups()


@unittest.skipIf(SANITIZED, "a build with a sanitizer has no delay_relay")
class TwoShards(Case):
    def test_each_shard_has_its_own_near_follower(self) -> None:
        zones, cluster = self.enterContext(Zones(ROUND_TRIP_MS)), self.enterContext(Sharded(0))
        home, other = (cluster.start_group(3, *NO_SLOTS, prepare=lambda group: zones.separate(group, group[0]))
                       for _ in range(2))
        slot = ask(home[0], "CLUSTER", "KEYSLOT", "k")
        ask(cluster.leader(home), "CLUSTER", "ADDSLOTSRANGE", 0, slot - 1)
        ask(cluster.leader(other), "CLUSTER", "ADDSLOTSRANGE", slot, SLOTS - 1)
        ask(other[0], "CLUSTER", "MEET", "127.0.0.1", home[0].port)
        wait_for(lambda: all(cluster_info(node)["cluster_size"] == "2" for node in cluster.nodes), "two shards")
        client = self.connect(home[0])
        for leader in other[1:]:
            wait_for(lambda: cluster.leader(other) is leader or not ask(leader, "CLUSTER", "FAILOVER"), "transfer",
                     step=0.2)
            self.expect_marks(leader, client)


class Trust(unittest.TestCase):
    def test_only_a_proxy_may_ask_for_a_confirmation(self) -> None:
        node, = self.enterContext(Proxied(1, ["--cluster-secret", "of the nodes", "--proxy-secret", SECRET])).nodes
        proxy = self.enterContext(StandaloneProxy([node], "--proxy-secret", SECRET))
        for port in (node.port, node.proxy_port, proxy.port):
            with Connection(port) as client:
                self.assertRegex(client.call("CLIENT", "PROXIED", "CONFIRM", 7).value, b"^ERR Only the proxy port")
        with node.connect() as watcher:
            self.assertRegex(prove(watcher, "WATCH").value, b"^WATCH")
            for words in ((), ("seven",), (-7,), (7, 8), (2 ** 64,)):
                self.assertRegex(watcher.call("CLIENT", "PROXIED", "CONFIRM", *words).value, b"^ERR syntax error")
            watcher.send("CLIENT", "PROXIED", "CONFIRM", 7)
            self.assertEqual(watcher.ask("PING"), b"PONG")
