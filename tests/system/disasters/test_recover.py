"""A group has lost most of its data directories, and `redraft-admin recover` rebuilds it from a survivor."""

import shutil
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import ADMIN, SERVER, Process, free_ports, wait_for
from shards.routing import Movable, new_id, pipeline
from shards.sharded import NO_SLOTS, ask, call
from shards.test_backup import LONG, WithTools, address
from shards.test_identity import assert_proxy_names_fence, empty, info, wait_for_state

SMALL = ("--log-segment-size", "2mb", "--disk-reserve", "0")


def wait_until_leaderless(*nodes):
    wait_for(lambda: all(info(node)["raft_leader_id"] == "0" for node in nodes), "loss of the leader", 60)


def voters(node):
    return sum(",role=voter,link=up" in value for value in info(node).values())


def wait_until_applied(nodes):
    wait_for(lambda: len({info(node)["raft_applied_index"] for node in nodes}) == 1, "equal logs")


class WithoutShards(WithTools):
    def test_a_running_survivor_is_recovered_twice(self):
        cluster = self.enterContext(Movable(0, options=SMALL, short_timeout=True))
        group = cluster.start_group(3)
        wait_for(lambda: cluster.call("SET", "key", "first") == b"OK", "write")
        self.assertIn("has a leader", self.admin(group[0], "recover", status=1))
        self.assertEqual(call(group[0], "CLUSTER", "RECOVER", "KEEP", "other"),
                         "-ERR This node is not a member of that group")
        wait_until_applied(group)

        empty(group[0], group[1])
        group[0].start()
        wait_until_leaderless(group[2])
        self.assertIn("Nothing was changed", self.admin(group[2], "recover", "--dry-run"))
        self.assertIn("--yes", self.tool("-p", group[2].port, "recover", program=ADMIN, status=1))
        self.assertIn("this command again", self.admin(group[2], "--timeout", 2, "recover", status=1))
        group[1].start()
        self.assertIn("recovered already", self.admin(group[2], "--timeout", 120, "recover"))
        self.assertEqual(voters(group[2]), 3)

        # The next survivor no longer has its id of initial-cluster.
        wait_until_applied(group)
        empty(group[1], group[2])
        for node in group[1:]:
            node.start()
        wait_until_leaderless(group[0])
        self.admin(group[0], "--timeout", 120, "recover")
        self.assertEqual([voters(group[0]), cluster.call("GET", "key")], [3, b"first"])

    def test_no_second_group_is_made_while_the_chosen_node_is_away(self):
        cluster = self.enterContext(Movable(0, options=SMALL, short_timeout=True))
        group = chosen, other, *lost = cluster.start_group(4)
        wait_for(lambda: cluster.call("SET", "key", "value") == b"OK", "write")
        empty(*lost)
        wait_until_leaderless(chosen, other)
        ask(other, "CLUSTER", "RECOVER", "CHOOSE", ask(other, "CLUSTER", "RECOVER", "SHOW")[0], address(chosen))
        chosen.kill()
        self.assertIn(f"has chosen the node at {address(chosen)}", self.admin(other, "recover", status=1))
        other.kill()
        for node in other, *lost:
            node.start()
        other.wait_ready(60)
        self.admin(other, "--timeout", 2, "recover", status=1)  # it waits for the fourth node
        self.assertEqual([(node.directory / "recovery.txt").exists() for node in group], [False, True, False, False])

    def test_the_newest_log_wins_and_the_other_survivors_move_their_data_aside(self):
        cluster = self.enterContext(Movable(0, options=SMALL, short_timeout=True))
        group = cluster.start_group(4)
        leader = cluster.leader(group)
        stale, *lost = (node for node in group if node is not leader)
        wait_until_applied(group)
        stale.stop()
        wait_for(lambda: cluster.call("SET", "key", "newest", start=leader) == b"OK", "write")
        wait_until_applied([leader, *lost])
        empty(*lost)
        wait_until_leaderless(leader)
        for node in stale, *lost:
            node.start()
        stale.wait_ready(60)
        said = self.admin(stale, "--timeout", 120, "recover")
        self.assertIn(f"127.0.0.1:{leader.port} has the most recent log", said)
        self.assertEqual([voters(leader), cluster.call("GET", "key")], [4, b"newest"])
        self.assertEqual(len(list(stale.directory.glob("discarded-*/identity"))), 1)


class WithShards(WithTools):
    def setUp(self):
        self.cluster = cluster = self.enterContext(Movable(1, options=SMALL, short_timeout=True, proxy=True))
        self.home = cluster.nodes[0]

    def test_a_stale_survivor_is_reattached_after_slots_have_moved_both_ways(self):
        cluster = self.cluster
        group = cluster.add_shard(3)
        stays, leaves, arrives = keys = [cluster.new_key(0) for _ in range(3)]
        cluster.call("MSET", *(word for key in keys for word in (key, "old")))
        for key in stays, leaves:
            cluster.move(key, 1)
        wait_until_applied(group)
        survivor = next(node for node in group[1:] if node is not cluster.leader(group))
        survivor.stop()
        cluster.drop(survivor)
        cluster.move(leaves, 0)
        cluster.move(arrives, 1)
        ask(self.home, "SET", leaves, "new")
        once = [("CLIENT", "ONCE", new_id()), ("SET", stays, "lost"), ("CLIENT", "LASTINDEX")]
        with cluster.leader(group).connect() as connection:
            token = pipeline(connection, once)[2].plain()
        empty(*group)
        group.append(survivor)
        for node in group:
            node.start()
        survivor.wait_ready(60)

        self.assertIn("takes the place of shard 2", self.admin(survivor, "--timeout", 120, "recover"))
        cluster.wait_agreed()
        self.assertEqual([voters(survivor), cluster.call("MGET", *keys)], [3, [b"old", b"new", None]])
        with cluster.leader(group).connect() as connection:
            self.assertEqual(connection.ask("DBSIZE"), 1)
            self.assertRegex(pipeline(connection, once)[1].value, b"^ONCELATE")
            self.assertGreater(pipeline(connection, once[1:])[1].plain(), token)

    def test_a_copy_beside_the_running_shard_stays_detached_and_the_real_one_reattaches_itself(self):
        cluster = self.cluster
        original, = cluster.add_shard()
        key = cluster.new_key(0)
        cluster.move(key, 1)
        ask(original, "SET", key, "kept")
        original.stop()
        copies = []
        for port, options in zip(free_ports(2), ((), ("--detached",))):
            directory = shutil.copytree(original.directory, cluster.directory / f"port{port}")
            self.tool("--yes", "recover", directory, *options, program=ADMIN)
            copies.append(Process(directory, port, [SERVER, "--port", port, "--bind", "127.0.0.1", "--dir", directory,
                                                    *SMALL, *NO_SLOTS]))
        original.start()
        wait_for(lambda: ask(self.home, "MGET", cluster.new_key(0), key), "return of the shard", 60)
        for copy in copies:
            cluster.started.append(copy)
            copy.start()
        for copy in copies:
            self.assertEqual(wait_for(lambda: ask(copy, "GET", key), "copy that serves", 60), b"kept")

        self.home.stop()
        original.stop()
        self.tool("--yes", "recover", original.directory, program=ADMIN)
        original.start()
        wait_for_state(original, "reattaching")
        self.assertRegex(call(original, "GET", key), "^-CLUSTERDOWN .* being reattached")
        assert_proxy_names_fence(self, original, key)
        self.home.start()
        wait_for_state(original, "member")
        self.assertEqual([info(copy)["raft_shard_state"] for copy in copies], ["detached"] * 2)
        cluster.wait_agreed()
        self.assertEqual(cluster.call("GET", key), b"kept")


class AllShards(WithTools):
    @unittest.skipUnless(LONG, "only with --long")
    def test_all_shards_have_lost_their_quorum_and_one_survivor_proxies_its_main_port(self):
        cluster = self.enterContext(Movable(2, 2, options=SMALL, short_timeout=True))
        keys = [cluster.new_key(position) for position in range(2)]
        cluster.call("MSET", keys[0], 1, keys[1], 2)
        for group in cluster.groups:
            wait_until_applied(group)
            empty(group[0])
            group[0].start()
        proxying, plain = survivors = [group[1] for group in cluster.groups]
        proxying.stop()
        proxying.command += ["--redirect-mode", "proxy"]
        proxying.start()
        wait_until_leaderless(plain)
        wait_for(lambda: ask(proxying, "CLUSTER", "BOOTSTRAP", "STATUS"), "restart", 60)
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda node: self.admin(node, "--timeout", 120, "recover"), survivors))
        self.assertEqual(cluster.call("MGET", *keys, start=plain), [b"1", b"2"])
