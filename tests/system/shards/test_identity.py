"""An address is not an identity: emptied directories, other clusters at a shard's address, and copies of a shard."""

import hashlib
import hmac
import itertools
import json
import shutil
import signal
import socket
import unittest
import unittest.mock
from concurrent.futures import ThreadPoolExecutor

from cluster import Process, free_ports, wait_for
from http_port import get
from resp import Connection, command
from shards.routing import Movable, pipeline, transaction
from shards.sharded import NO_SLOTS, Sharded, ask, call, cluster_info, listed, node_id
from shards.test_backup import WithTools, address

SECRET = ("--cluster-secret", "of-the-nodes")


def info(node, section="raft"):
    with node.connect() as connection:
        return connection.info(section)


def wait_for_state(node, state):
    wait_for(lambda: info(node).get("raft_shard_state") == state, f"state {state}", 30)


def wait_for_mismatch(node):
    return wait_for(lambda: info(node).get("raft_identity_mismatch"), "mismatch", 30)


def empty(*nodes):
    for node in nodes:
        node.kill()
        shutil.rmtree(node.directory)
        node.directory.mkdir()


def set_option(node, name, value):
    node.command[node.command.index(name) + 1] = str(value)


def assert_proxy_names_fence(test, node, key="key"):
    """The leader of a fenced group accepts the proxy's connection, and refuses each command for the group's key."""
    wait_for(lambda: int(info(node)["raft_leader_id"]), "leader of the fenced group", 60)
    reason = info(node)["raft_fenced_reason"][:50]
    commands = [("GET", key), ("SET", key, "lost"), ("BLPOP", key, 0), ("EVAL", "return 1", 1, key)]
    with Connection(node.proxy_port, timeout=30) as client:
        for reply in pipeline(client, commands):
            test.assertIn(f"-CLUSTERDOWN {reason}", reply.raw.decode())
        test.assertTrue(pipeline(client, transaction(commands[1]))[-1].is_error)


class WithIdentities(WithTools):
    def assert_down(self, reply, text=""):
        self.assertRegex(str(reply), rf"^-CLUSTERDOWN .*{text}")

    def assert_proxy_refuses(self, node, *commands):
        with Connection(node.proxy_port, timeout=30) as client:
            for reply in pipeline(client, commands):
                self.assertTrue(reply.is_error and reply.value.startswith(b"CLUSTERDOWN"), reply)

    def grown(self, size=1, options=()):
        """Returns a cluster whose first group has bootstrapped with all slots, and a key of each of its two shards."""
        cluster = self.enterContext(Movable(0, options=options, proxy=True, short_timeout=True))
        cluster.start_group(size, *(("--http-port", free_ports(1)[0]) if size == 1 else ()))
        cluster.add_shard(1, "--http-port", free_ports(1)[0])
        for node in cluster.nodes:
            if "--http-port" in node.command:
                node.http_port = int(node.command[node.command.index("--http-port") + 1])
        first, second = cluster.leaders()
        ask(first, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 15000, 16383, "NODE", node_id(second))
        wait_for(lambda: all(cluster_info(node)["cluster_slots_moving"] == "0" and listed(node)[second.port].slots
                             for node in cluster.nodes), "moved slots")
        self.assertEqual(cluster.call("MSET", "b", "first", "a", "second"), b"OK")
        return cluster


class EmptiedShards(WithIdentities):
    def test_an_emptied_first_shard_stops_serving_and_can_be_restored(self):
        cluster = self.grown()
        first, second = cluster.nodes
        backup, dump = cluster.directory / "backup", cluster.directory / "dump.rdb"
        self.tool("--backup", address(second), backup)
        self.tool("--export", address(second), dump)
        empty(first)
        first.start()
        first.wait_ready()
        self.assert_proxy_refuses(second, ("GET", "b"), ("SET", "b", "lost"))
        wait_for_state(first, "displaced")
        for words in ("GET", "b"), ("SET", "b", 1), ("DBSIZE",), ("FLUSHALL",), ("CLUSTER", "SLOTS"), ("SYNC",):
            self.assert_down(call(first, *words), "restore shard 1")
        assert_proxy_names_fence(self, first)
        self.assert_proxy_refuses(first, ("GET", "b"), ("DBSIZE",), ("PUBLISH", "c", "m"), ("ACL", "SETUSER", "u"))
        self.assertIn("restore shard 1", first.log_tail())
        wait_for(lambda: "identity failed" in get(first, "/readyz")[1], "failing probe")

        self.assertIn(address(first), wait_for_mismatch(second))
        self.assertIn("Identity mismatch", second.log_tail())
        self.assert_down(call(second, "GET", "b"))
        self.assertEqual(ask(second, "GET", "a"), b"second")
        wait_for(lambda: "\nredraft_identity_mismatches 1" in get(second, "/metrics")[1], "metric")
        self.assertIn("Identity mismatch", self.admin(second, "status", status=2))

        second.signal(signal.SIGSTOP)
        first.kill()
        first.start()
        first.wait_ready()
        self.assert_down(call(first, "GET", "b"), "restore shard 1")
        second.signal(signal.SIGCONT)

        empty(first)
        self.tool("--restore", backup / "shard-1", "--dir", first.directory)
        first.start()
        wait_for(lambda: ask(first, "CLUSTER", "MEET", "127.0.0.1", second.port), "reattachment", 60)
        with Connection(second.proxy_port, timeout=30) as client:
            self.assertEqual(client.ask("MGET", "a", "b"), [b"second", b"first"])
        self.assertEqual(info(first)["raft_shard_epoch"], "1")

    def test_all_members_of_an_emptied_shard_stop_and_the_operator_can_keep_the_group(self):
        cluster = self.grown(3, SECRET)
        group, (second,) = cluster.groups
        empty(*group)
        for node in group:
            node.start()
        for node in group:
            wait_for_state(node, "displaced")
            self.assertEqual(cluster_info(node)["cluster_state"], "fail")
        for node in second, *group:
            node.kill()
        for node in group:
            (node.directory / "fenced").unlink()
            node.start()
        self.assertEqual(ask(cluster.leader(group), "SET", "b", 1), b"OK")

    def test_an_emptied_shard_joins_only_after_the_lost_one_is_given_up(self):
        cluster = self.grown()
        first, second = cluster.nodes
        lost = node_id(second)
        empty(second)
        second.start()
        wait_for(lambda: "restore shard 2" in second.log_tail() and "belongs to shard 2" in second.log_tail(), "advice")
        wait_for_state(second, "displaced")
        self.assertIn("belongs to shard 2", call(first, "CLUSTER", "MEET", "127.0.0.1", second.port))
        self.assertEqual(ask(first, "CLUSTER", "NODES").count(b"\n"), 2)
        ask(first, "CLUSTER", "FORGET", lost, "FORCE")
        wait_for_state(second, "member")
        ask(second, "CLUSTER", "ADDSLOTSRANGE", 15000, 16383)
        self.assertEqual(ask(second, "SET", "a", "new"), b"OK")

    def test_the_emptied_first_node_of_one_group_stops_serving(self):
        cluster = self.enterContext(Sharded(0, options=SECRET, short_timeout=True))
        first, = cluster.start_group()
        others = [cluster.start_group(1, "--join", address(first), wait=False)[0] for _ in range(2)]
        wait_for(lambda: ask(first, "INFO", "raft").count(b"role=voter") == 3, "three voters", 60)
        empty(first)
        first.start()
        wait_for_state(first, "displaced")
        self.assert_down(call(first, "GET", "k"), "--join")
        self.assertIn(address(first), wait_for_mismatch(others[0]))

    def test_a_displaced_group_joins_no_cluster_that_would_leave_it_fenced(self):
        cluster = self.enterContext(Sharded(0, options=SECRET, short_timeout=True))
        first, = cluster.start_group(1, *NO_SLOTS)
        cluster.start_group(1, "--join", address(first), wait=False)
        other, = cluster.start_group()
        wait_for(lambda: ask(first, "INFO", "raft").count(b"role=voter") == 2, "two voters", 60)
        empty(first)
        first.start()
        wait_for_state(first, "displaced")
        for node, met in (first, other), (other, first):
            self.assertIn("stopped serving", str(call(node, "CLUSTER", "MEET", "127.0.0.1", met.port)))
        self.assertEqual(info(other)["raft_shard_state"], "none")


class OtherClusters(WithIdentities):
    def test_a_cluster_that_moves_to_a_shards_address_keeps_serving_but_gets_no_requests(self):
        cluster = self.grown()
        first, second = cluster.nodes
        dump = cluster.directory / "dump.rdb"
        self.tool("--export", address(second), dump)
        other, = cluster.start_group()
        ask(other, "SET", "b", "other")
        other.stop()
        first.kill()
        other.port = first.port
        set_option(other, "--port", first.port)
        other.start()
        self.assertIn("expects its shard 1", wait_for_mismatch(other))
        self.assert_proxy_refuses(second, ("GET", "b"), ("SET", "b", "lost"))
        self.assert_down(call(second, "GET", "b"))
        self.assertIn("Identity mismatch", self.admin(second, "--timeout", 1, "import", dump, status=1))
        self.assertEqual((ask(other, "DBSIZE"), ask(other, "GET", "b")), (1, b"other"))

    def test_a_cluster_with_another_secret_stops_nobody(self):
        cluster = self.grown(options=SECRET)
        first, second = cluster.nodes
        empty(first)
        set_option(first, "--cluster-secret", "another")
        first.start()
        self.assertIn("different cluster-secret", wait_for_mismatch(second))
        self.assert_proxy_refuses(second, ("SET", "b", "lost"))
        self.assertEqual(ask(first, "DBSIZE"), 0)

    def test_shards_that_have_swapped_their_addresses_get_only_their_own_requests(self):
        cluster = self.enterContext(Movable(3, proxy=True))
        keys = [cluster.new_key(position) for position in range(3)]
        for key in keys:
            cluster.call("SET", key, key)
        first, *swapped = cluster.nodes
        for node, port in zip(swapped, [node.port for node in reversed(swapped)]):
            node.stop()
            node.port = port
            set_option(node, "--port", port)
        for node in swapped:
            node.start()
        with Connection(first.proxy_port, timeout=30) as client:
            self.assertEqual(wait_for(lambda: [client.ask("GET", key) for key in keys], "values", 60), keys)
        self.assertEqual([info(node)["raft_fenced"] for node in cluster.nodes], ["0"] * 3)


class Copies(WithIdentities):
    def lose_second_shard(self):
        """Returns the remaining node, two copies of the lost shard, and a key of that shard."""
        self.cluster = cluster = self.enterContext(Movable(2, proxy=True))
        kept, self.lost = cluster.nodes
        key = cluster.new_key(1)
        self.tool("--backup", address(kept), cluster.directory / "backup")
        self.lost.kill()
        copies = [self.restore_shard(cluster, cluster.directory / "backup" / "shard-2") for _ in range(2)]
        for copy in copies:
            wait_for_state(copy, "detached")
        return kept, copies, key

    def test_earlier_copies_stop_serving(self):
        kept, (older, newer), key = self.lose_second_shard()
        ask(older, "CLUSTER", "MEET", "127.0.0.1", kept.port)
        older.signal(signal.SIGSTOP)
        wait_for(lambda: ask(newer, "CLUSTER", "MEET", "127.0.0.1", kept.port), "reattachment", 60)
        older.signal(signal.SIGCONT)
        self.lost.start()
        self.lost.wait_ready()
        self.assert_down(call(self.lost, "SET", key, "lost"), "later copy")
        for node in older, self.lost:
            wait_for_state(node, "superseded")
            self.assert_down(call(node, "SET", key, "lost"), "later copy")
            self.assertEqual(json.loads(self.admin(node, "--json", "status", status=2))["state"], "unavailable")
        assert_proxy_names_fence(self, self.lost, key)
        self.assertEqual([info(node)["raft_shard_epoch"] for node in (self.lost, older, newer)], ["0", "1", "2"])
        with Connection(kept.proxy_port) as client:
            client.ask("SET", key, "kept")
        self.assertEqual(ask(newer, "GET", key), b"kept")

    def test_a_follower_of_a_detached_copy_forwards_to_its_leader(self):
        _, (copy, _), _ = self.lose_second_shard()
        follower, = self.cluster.start_group(1, "--join", address(copy), wait=False)
        follower.wait_ready()
        wait_for_state(follower, "detached")
        with Connection(follower.proxy_port, timeout=30) as client:
            self.assertIn(b"tcp_port:%d\r\n" % copy.port, client.ask("INFO", "server"))
        self.assertEqual(info(follower)["raft_identity_mismatches"], "0")

    def test_only_one_of_two_simultaneous_copies_is_reattached(self):
        kept, copies, _ = self.lose_second_shard()
        with ThreadPoolExecutor() as pool:
            replies = list(pool.map(lambda copy: call(copy, "CLUSTER", "MEET", "127.0.0.1", kept.port), copies))
        self.assertEqual(replies.count(b"OK"), 1, replies)
        self.assertCountEqual([info(copy)["raft_shard_state"] for copy in copies], ["member", "detached"])


class WaitingRequests(unittest.TestCase):
    def test_requests_that_wait_for_the_first_election_of_a_joining_group_are_refused(self):
        nowhere = self.enterContext(socket.socket())
        nowhere.bind(("127.0.0.1", 0))
        cluster = self.enterContext(Sharded(0, options=("--leaderless-wait", 30000), proxy=True, short_timeout=True))
        meet = ("--meet", "127.0.0.1:%d@%d" % (nowhere.getsockname()[1:] * 2))
        start = Process.start
        with unittest.mock.patch.object(Process, "start"):
            group = cluster.start_group(2, *NO_SLOTS, *meet, wait=False)
        start(group[0])
        requests = [("DBSIZE",), ("FLUSHALL",), ("KEYS", "*"), ("SCAN", 0), ("EVAL", "return 1", 0), ("FT._LIST",)]
        clients = [self.enterContext(wait_for(lambda: Connection(group[0].proxy_port, timeout=30), "proxy port"))
                   for _ in requests]
        for client, words in zip(clients, requests):
            client.send_raw(command(*words))
        start(group[1])
        for client, words in zip(clients, requests):
            reply = client.read()
            self.assertTrue(reply.is_error and reply.value.startswith((b"CLUSTERDOWN", b"LOADING")), (words, reply))
        for node in group:
            self.assertRegex(str(call(node, "CLUSTER", "REBALANCE")), "^-(CLUSTERDOWN|LOADING)")

    def test_addslots_never_sees_the_slots_of_a_group_that_is_not_set_up(self):
        cluster = self.enterContext(Sharded(0, short_timeout=True))
        group = cluster.start_group(3, *NO_SLOTS, wait=False)
        clients = [self.enterContext(wait_for(lambda: node.connect(timeout=30), "port")) for node in group]
        for client in itertools.islice(itertools.cycle(clients), 1_000_000):
            reply = client.call("CLUSTER", "ADDSLOTS", 0)
            if not reply.is_error or b"busy" in reply.value:
                break
        self.assertEqual(reply.value, b"OK")


class Forgeries(unittest.TestCase):
    REQUESTS = [("LOCAL",), ("REMOTE",), ("LOCAL", 0, 0, 0), ("LOCAL", 2 ** 49, 0, 0), ("VIEW",),
                ("LOCAL", "WATCH"), ("MISMATCH", "a", "b", "c"), ("RESUME",), ("RESENDS", 1, 1), ("MISSED", 1),
                ("WATCHED", 1, 1), ("ADDRESS", "192.0.2.1:1", "192.0.2.2:2"),
                ("SESSION", 1, 0, 0, 0), ("SEEN", 9, 9), ("OUTCOME", 1, 1, 0), ("END",)]

    def test_no_client_can_send_the_requests_of_the_proxy(self):
        for shards in 1, 2:
            with Movable(shards, options=SECRET, proxy=True) as cluster:
                for position in range(shards):
                    cluster.call("SET", cluster.new_key(position), 1)
                node = cluster.nodes[0]
                for port, size in (node.port, 1), (node.proxy_port, shards):
                    for words in self.REQUESTS:
                        with Connection(port) as client:
                            self.assertTrue(client.call("CLIENT", "PROXIED", *words).is_error, (port, words))
                            client.call("PING")
                            self.assertEqual(client.ask("DBSIZE"), size)

    def test_the_proxy_proves_itself_before_its_client_has_logged_in(self):
        with Movable(2, options=SECRET, proxy=True) as cluster:
            keys = [cluster.new_key(position) for position in range(2)]
            ask(cluster.nodes[0], "CONFIG", "SET", "requirepass", "word")
            with Connection(cluster.nodes[0].proxy_port) as client:
                self.assertRegex(client.call("GET", keys[1]).value, b"^NOAUTH")
                client.ask("AUTH", "word")
                self.assertEqual([client.ask("INCR", key) for key in keys], [1, 1])

    def test_a_proof_needs_the_secret_the_group_and_a_new_challenge(self):
        def prove(client, secret, challenge):
            claim = "nonce" + f" 0:0:{'1' * 40}" * 2
            text = f"proxy {challenge} {claim}".encode()
            signature = hmac.new(b"redraft proxy port " + secret, text, hashlib.sha256).hexdigest()
            return client.call("CLIENT", "PROXIED", "LOCAL", "LINK", "name", "PROOF", claim, signature).value

        with Sharded(1, options=SECRET) as cluster, cluster.nodes[0].connect() as client:
            for secret, error in (b"guessed", b"WRONGNODE secret"), (b"of-the-nodes", b"WRONGNODE group"):
                challenge = client.ask("CLIENT", "PROXIED", "LOCAL", "CHALLENGE").split()[1].decode()
                self.assertEqual(prove(client, secret, challenge), error)
                self.assertRegex(prove(client, secret, challenge), b"^CLUSTERDOWN")
