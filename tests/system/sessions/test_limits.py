"""The memory of the proxy's sessions, and the cases in which a write at the proxy port still gets -INDOUBT."""

import unittest

from cluster import LONG_ELECTION_TIMEOUT, Proxied, wait_for
from resp import Connection
from sessions.failures import CuttableProxied, other_leader, raft_info
from shards.routing import Movable, new_id, pipeline, plain


class WriteInFlight(unittest.TestCase):
    def start(self, *options, timeout=("--election-timeout", "2000")):
        # An isolated leader must stay long enough to accept a write.
        self.cluster = self.enterContext(CuttableProxied([*timeout, *options]))
        self.leader = other_leader(self.cluster.nodes, self.cluster.home)
        self.client = self.enterContext(Connection(self.cluster.port))
        self.assertEqual(self.client.ask("INCR", "n"), 1)

    def crash_during_incr(self, *also):
        """Kills the leader, and any further nodes, while an INCR is in the leader's log and in no other."""
        index = int(raft_info(self.leader)["raft_last_index"])
        self.cluster.isolate(self.leader)
        self.client.send("INCR", "n")
        wait_for(lambda: int(raft_info(self.leader)["raft_last_index"]) > index, "entry of the write")
        for node in (*also, self.leader):
            node.kill()
        self.cluster.heal()

    def test_it_is_resent_by_default(self):
        self.start(timeout=LONG_ELECTION_TIMEOUT)  # the failover takes longer than the proxy's usual wait
        self.crash_during_incr()
        self.assertEqual(plain(self.client.read()), 2)
        self.assertEqual(self.client.ask("GET", "n"), b"2")

    def test_it_is_in_doubt_if_retries_are_off(self):
        self.start("--proxy-retry-writes", "no")
        self.crash_during_incr()
        self.assertRegex(self.client.read().raw, b"^-INDOUBT ")
        self.cluster.wait_leader(60)
        self.assertEqual(self.client.ask("INCR", "n"), 2)

    def test_it_is_in_doubt_if_no_leader_appears(self):
        self.start()
        follower, = (node for node in self.cluster.nodes if node not in (self.leader, self.cluster.home))
        self.crash_during_incr(follower)
        self.assertRegex(self.client.read().raw, b"^-INDOUBT ")
        follower.start()
        wait_for(lambda: self.client.ask("GET", "n"), "read on the same connection", 60)
        self.assertEqual(self.client.ask("INCR", "n"), 2, "the proxy must not resend a write that it has answered")


class Memory(unittest.TestCase):
    def check_that_pops_keep_a_reply_of_client_once(self, node, key):
        element, request = b"x" * 100_000, [("CLIENT", "ONCE", new_id()), ("INCR", b"{%b}n" % key)]
        with Connection(node.proxy_port) as retrying, Connection(node.proxy_port) as popping:
            self.assertEqual(plain(pipeline(retrying, request)[1]), 1)
            for _ in range(200):
                popping.ask("RPUSH", key, element)
                self.assertEqual(popping.ask("LPOP", key), element)
            self.assertEqual(plain(pipeline(retrying, request)[1]), 1)

    def test_large_replies_do_not_evict_those_of_client_once(self):
        with Proxied(1, ("--appendfsync", "no")) as cluster:
            self.check_that_pops_keep_a_reply_of_client_once(cluster.nodes[0], b"list")

    def test_large_replies_do_not_evict_those_of_client_once_with_shards(self):
        with Movable(2, 1, ("--appendfsync", "no"), proxy=True) as cluster:
            self.check_that_pops_keep_a_reply_of_client_once(cluster.nodes[0], cluster.new_key(0))

    def check_that_sessions_shrink_and_end(self, cluster, home, keys):
        """`keys` has one key of each shard."""
        def wait_on_all_nodes(field, condition, what):
            for node in cluster.nodes:
                wait_for(lambda: condition(int(raft_info(node)[field])), f"{what} on port {node.port}", 10)
        clients, element = [self.enterContext(Connection(home.proxy_port)) for _ in range(3)], b"x" * 500_000
        for client in clients:
            for key in keys * 2:  # a client begins a new session when its proxy learns of the other shard
                client.ask("RPUSH", key, element)
                self.assertEqual(client.ask("LPOP", key), element)
        wait_on_all_nodes("raft_proxy_sessions", lambda count: count == len(clients), "session for each client")
        wait_on_all_nodes("raft_proxy_session_bytes", lambda size: size < 8192 * len(clients), "release of the replies")
        for client in clients:
            client.close()
        wait_on_all_nodes("raft_proxy_sessions", lambda count: count == 0, "end of the sessions")
        wait_on_all_nodes("raft_proxy_session_bytes", lambda size: size == 0, "release of all replies")

    def test_sessions_shrink_when_idle_and_end_with_their_clients(self):
        with Proxied() as cluster:
            self.check_that_sessions_shrink_and_end(cluster, cluster.followers()[0], [b"list"])

    def test_sessions_shrink_and_end_on_every_shard(self):
        with Movable(2, 1, proxy=True) as cluster:
            self.check_that_sessions_shrink_and_end(cluster, cluster.nodes[0], [cluster.new_key(0), cluster.new_key(1)])
