"""Groups meet, share the slots, and leave again. All nodes show the same map."""

import socket
import subprocess
import unittest

from cluster import PEER_PORT_OFFSET, SERVER, wait_for
from resp import Connection
from shards.sharded import NO_SLOTS, Sharded, ask, call, cluster_info, listed, node_id, redis_cli
from sync_gate import SyncGate
from tls.certificates import Authority

OK = b"OK"


def meet(node, other):
    return call(node, "CLUSTER", "MEET", "127.0.0.1", other.port)


class Meeting(unittest.TestCase):
    def test_a_group_with_data_grows_and_survives_kills(self):
        with Sharded(0, short_timeout=True) as cluster:
            (first,) = cluster.start_group()
            ask(first, "SET", "k", "v")
            second = cluster.add_shard(3)
            third = cluster.start_group(1, *NO_SLOTS)
            follower = next(node for node in second if node is not cluster.leader(second))
            self.assertEqual(meet(follower, third[0]), OK)
            self.assertIn(third[0].port, listed(follower))
            before = cluster.wait_agreed()
            self.assertEqual(before[first.port].slots, ((0, 16383),))
            info = cluster_info(follower)
            self.assertEqual([info["cluster_" + name] for name in ("state", "known_nodes", "size", "slots_moving")],
                             ["ok", "5", "1", "0"])
            self.assertEqual(len(ask(follower, "CLUSTER", "SHARDS")), 3)
            leader = cluster.leader(second)
            self.assertEqual(len(ask(first, "CLUSTER", "REPLICAS", node_id(leader))), 2)

            leader.kill()
            successor = cluster.leader(second)
            wait_for(lambda: "master" in listed(first)[successor.port].flags, "new master in the map")
            ask(first, "SAVE")
            for node in cluster.nodes:
                node.kill()
            for node in cluster.nodes:
                node.start()
            cluster.leaders()
            after = cluster.wait_agreed()
            self.assertEqual({line.id for line in after.values()}, {line.id for line in before.values()})
            self.assertEqual(ask(first, "GET", "k"), b"v")
            redis_cli("check", first)

    def test_wrong_meetings_change_nothing(self):
        with Sharded(0) as cluster:
            (first,), (second,) = cluster.start_group(), cluster.start_group()
            (part,) = cluster.start_group(1, *NO_SLOTS)
            (stranger,) = cluster.start_group(1, *NO_SLOTS, "--cluster-secret", "other")
            (plain,) = cluster.start_group(1, "--cluster-enabled", "no")
            self.assertEqual(meet(first, second), "-ERR Slot 0 is already busy")
            ask(part, "CLUSTER", "ADDSLOTS", 7, 9)
            self.assertEqual(meet(first, part), "-ERR Slot 7 is already busy")
            for node in first, second:
                ask(node, "SET", "k", "v")
            self.assertEqual(meet(first, second), "-ERR Both sides have keys or other shards")
            self.assertIn("different cluster-secret", meet(first, stranger))
            self.assertIn("cluster-enabled no", meet(part, plain))
            self.assertEqual(call(first, "CLUSTER", "INFO"), "-ERR This instance has cluster support disabled")
            self.assertEqual(list(listed(part)), [part.port])

    def test_without_a_secret_the_peer_port_stays_on_loopback(self):
        with Sharded(0, options=("--bind", "*")) as cluster:
            first, second = [cluster.start_group(1, *NO_SLOTS)[0] for _ in range(2)]
            self.assertEqual(meet(second, first), OK)
            socket.create_connection(("127.0.0.2", first.port)).close()
            self.assertRaises(ConnectionRefusedError, socket.create_connection,
                              ("127.0.0.2", first.port + PEER_PORT_OFFSET))
            (plain,) = cluster.start_group()
            self.assertIn("has no peer port", meet(plain, first))

    def test_meet_fails_without_a_crash_if_the_peer_port_is_in_use(self):
        with Sharded(1) as cluster, socket.create_server(("127.0.0.1", 0)) as taken:
            (node,) = cluster.start_group(1, *NO_SLOTS, "--peer-port", taken.getsockname()[1])
            self.assertRegex(meet(node, cluster.nodes[0]), "^-ERR ")
            self.assertEqual(call(node, "PING"), b"PONG")

    def test_a_large_catalog_crosses_encrypted_links(self):
        with Sharded(0) as cluster:
            authority = Authority(cluster.directory)
            authority.sign("server")
            options = [*authority.server_options(), "--tls-cluster", "yes", "--cluster-secret", "s"]
            (home,) = cluster.start_group(1, *options)
            ask(home, "SET", "k", "v")
            code = "#!lua name=big\nredis.register_function('f', function() return 1 end)\n--" + "x" * 5_000_000
            ask(home, "FUNCTION", "LOAD", code)
            (joiner,) = cluster.add_shard(1, *options)
            self.assertEqual(ask(joiner, "FUNCTION", "DUMP"), ask(home, "FUNCTION", "DUMP"))

    def test_groups_that_meet_each_other_at_once_form_one_cluster(self):
        with Sharded(0) as cluster:
            nodes = [cluster.start_group(1, *NO_SLOTS)[0] for _ in range(2)]
            connections = [node.connect() for node in nodes]
            for connection, other in zip(connections, reversed(nodes)):
                connection.send("CLUSTER", "MEET", "127.0.0.1", other.port)
            for connection in connections:
                with connection:
                    self.assertEqual(connection.read().value, OK)
            cluster.wait_agreed()

    def test_a_slot_is_assigned_once(self):
        with Sharded(0) as cluster:
            home, second, third = [cluster.start_group(1, *NO_SLOTS)[0] for _ in range(3)]
            self.assertEqual([meet(second, home), meet(third, second)], [OK, OK])
            self.assertEqual(cluster_info(home)["cluster_state"], "fail")
            connections = [node.connect() for node in cluster.nodes]
            for connection in connections:
                connection.send("CLUSTER", "ADDSLOTSRANGE", 0, 99)
            replies = []
            for connection in connections:
                with connection:
                    replies.append(connection.read().value)
            self.assertEqual(sorted(replies), [b"ERR Slot 0 is already busy"] * 2 + [OK])
            for words, error in [(("ADDSLOTS", 16384), "Invalid or out of range slot"),
                                 (("ADDSLOTS", 200, 200), "Slot 200 specified multiple times"),
                                 (("ADDSLOTSRANGE", 9, 8), "start slot number 9 is greater than end slot number 8"),
                                 (("ADDSLOTS", 200, 50), "Slot 50 is already busy")]:
                self.assertEqual(call(third, "CLUSTER", *words), "-ERR " + error)
            ask(third, "CLUSTER", "ADDSLOTSRANGE", 100, 16383)
            cluster.wait_agreed()
            self.assertEqual(cluster_info(home)["cluster_state"], "ok")
            self.assertEqual(ask(home, "CLUSTER", "SLOTS"), ask(second, "CLUSTER", "SLOTS"))

    def test_a_node_with_a_slow_disk_lists_no_slot_that_it_still_refuses(self):
        gate = SyncGate()
        self.addCleanup(gate.close)
        with Sharded(0, proxy=True, environments=[None, None, gate.environment]) as cluster:
            cluster.start_group(1, *NO_SLOTS)
            (owner,), (slow,) = cluster.add_shard(), cluster.add_shard()
            gate.slow_down(500)
            ask(owner, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_for(lambda: cluster_info(slow)["cluster_state"] == "ok", "news of the slots")
            self.assertEqual(call(slow, "GET", "a"), f"-MOVED 15495 127.0.0.1:{owner.port}")
            with Connection(slow.proxy_port, timeout=30) as client:
                self.assertEqual(client.ask("MSET", "a", 1, "b", 2), OK)


class Leaving(unittest.TestCase):
    def test_members_and_shards_are_forgotten_from_any_node(self):
        with Sharded(0) as cluster:
            (home,), (serving,) = cluster.start_group(1, *NO_SLOTS), cluster.start_group(1, *NO_SLOTS)
            self.assertEqual(meet(serving, home), OK)
            ask(serving, "CLUSTER", "ADDSLOTSRANGE", 0, 9999)
            group = cluster.add_shard(3)
            for force in (), ("FORCE",):
                self.assertEqual(call(home, "CLUSTER", "FORGET", node_id(serving), *force), "-ERR The shard has slots")
            self.assertEqual(call(home, "CLUSTER", "FORGET", "a" * 40), "-ERR Unknown node " + "a" * 40)
            self.assertEqual(call(home, "CLUSTER", "FORGET", node_id(serving), node_id(group[0])),
                             "-ERR The nodes belong to different shards")

            leader = cluster.leader(group)
            name = node_id(leader)
            self.assertEqual([call(node, "CLUSTER", "FORGET", name) for node in (home, serving)], [OK, OK])
            self.assertEqual(call(leader, "CLUSTER", "RESET"), OK)
            cluster.drop(leader)
            cluster.wait_agreed()

            # The role of the home shard moves on, so slots can still be assigned and shards can still leave.
            self.assertEqual(call(group[0], "CLUSTER", "FORGET", node_id(home)), OK)
            self.assertEqual(call(home, "CLUSTER", "RESET"), OK)
            cluster.drop(home)
            self.assertEqual(call(serving, "CLUSTER", "FORGET", *map(node_id, group)), OK)
            cluster.drop(*group)
            ask(serving, "CLUSTER", "ADDSLOTSRANGE", 10000, 16383)
            self.assertEqual(cluster.wait_agreed()[serving.port].slots, ((0, 16383),))

    def test_a_lost_home_is_forgotten_by_force_and_stops_serving_when_it_returns(self):
        with Sharded(3) as cluster:
            home, second, third = cluster.nodes
            name = node_id(home)
            home.kill()
            self.assertEqual(call(third, "CLUSTER", "FORGET", name, "FORCE"), OK)
            cluster.drop(home)
            cluster.wait_agreed()
            self.assertEqual(cluster_info(second)["cluster_slots_assigned"], str(16384 - 5461))
            ask(second, "CLUSTER", "ADDSLOTSRANGE", 0, 5460)
            self.assertEqual(cluster.wait_agreed()[second.port].slots, ((0, 10921),))
            home.start()
            wait_for(lambda: "was removed" in str(call(home, "GET", "b")), "refusal by the lost shard")

    def test_a_recovered_shard_takes_its_place_only_when_told(self):
        with Sharded(2) as cluster:
            home, shard = cluster.nodes
            ask(shard, "SET", "a", "kept")
            shard.stop()
            subprocess.run([SERVER, "--recover", shard.directory, "--yes-abandon-the-lost-majority"], check=True,
                           capture_output=True)
            old_name = listed(home)[shard.port].id
            shard.start()
            cluster.leader([shard])
            self.assertIn("sent to it", meet(home, shard))
            self.assertEqual(listed(home)[shard.port].id, old_name)
            self.assertEqual(meet(shard, home), OK)
            self.assertEqual(cluster.wait_agreed()[shard.port].id, node_id(shard))
            self.assertEqual(cluster.call("MSET", "b", 1, "{a}2", 2), OK)
            self.assertEqual(cluster.call("MGET", "b", "a"), [b"1", b"kept"])
