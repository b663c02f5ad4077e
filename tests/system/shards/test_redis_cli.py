"""Redis's own cluster tool creates, checks, grows and shrinks a cluster, and nodes move between shards."""

import unittest

from cluster import wait_for
from shards.sharded import NO_SLOTS, Sharded, ask, call, listed, node_id, redis_cli
from sync_gate import SyncGate


def votes(node):
    """Returns true if the node has a leader and all members of its group are voters."""
    with node.connect() as connection:
        raft = connection.info("raft")
    members = [value for name, value in raft.items() if name.startswith("raft_node") and "addr=" in value]
    return members and all("role=voter" in member for member in members)


class RedisCli(unittest.TestCase):
    def test_a_new_node_lists_no_slots_before_it_has_logged_that_it_has_none(self):
        gate = SyncGate()
        self.addCleanup(gate.close)
        gate.slow_down(200)
        with Sharded(0, environments=[gate.environment]) as cluster:
            node, = cluster.start_group(1, *NO_SLOTS, "--leaderless-wait", 0, wait=False)
            self.assertRegex(wait_for(lambda: ask(node, "CLUSTER", "NODES"), "first reply", 60), b" connected\n$")
            self.assertEqual(ask(node, "CLUSTER", "SLOTS"), [])
            self.assertIn(b"cluster_slots_assigned:0", ask(node, "CLUSTER", "INFO"))
            gate.release()

    def test_create_add_node_and_del_node(self):
        with Sharded(0, short_timeout=True) as cluster:
            nodes = [cluster.start_group(1, *NO_SLOTS, wait=False)[0] for _ in range(9)]
            cluster.leaders()
            names = {node.port: node_id(node) for node in nodes}
            self.assertIn("All 16384 slots covered", redis_cli("create", *nodes, "--cluster-replicas", 2))
            self.assertEqual({port: line.id for port, line in cluster.wait_agreed().items()}, names)
            cluster.regroup()
            self.assertEqual([len(group) for group in cluster.groups], [3, 3, 3])
            wait_for(lambda: all(map(votes, nodes)), "promotion of all replicas")
            self.assertNotIn("Peer link refused", "".join(node.log.read_text() for node in nodes))
            for key in "abc":
                ask(cluster.owner(key), "SET", key, key)

            # The replicas have the data, and their new identities are durable.
            for node in nodes:
                node.kill()
            for node in nodes[3:]:
                node.start()
            cluster.leaders()
            for node in nodes[:3]:
                node.start()
            self.assertEqual({port: line.id for port, line in cluster.wait_agreed().items()}, names)
            self.assertEqual([ask(cluster.owner(key), "GET", key) for key in "abc"], [b"a", b"b", b"c"])

            master, replica = [cluster.start_group(1, *NO_SLOTS)[0] for _ in range(2)]
            redis_cli("add-node", master, nodes[4])
            redis_cli("add-node", replica, nodes[0], "--cluster-slave", "--cluster-master-id", node_id(master))
            self.assertEqual(cluster.wait_agreed()[replica.port].master, node_id(master))
            redis_cli("check", replica)
            for node in replica, master:
                redis_cli("del-node", nodes[0], node_id(node))
                cluster.drop(node)
                cluster.wait_agreed()
            redis_cli("check", nodes[8])


class Replicate(unittest.TestCase):
    def test_a_member_moves_with_its_name_and_connections(self):
        options = ("--snapshot-log-entries", "20", "--snapshot-tail-entries", "1")
        with Sharded(1, options=options) as cluster:
            (master,) = cluster.nodes
            for i in range(60):
                ask(master, "SET", f"k{i}", i)
            group = cluster.add_shard(2)
            mover, other = group
            name = node_id(mover)
            self.assertIn("decided by Raft", call(master, "CLUSTER", "REPLICATE", name))
            self.assertEqual(call(mover, "CLUSTER", "REPLICATE", name), "-ERR Can't replicate myself")
            self.assertEqual(call(mover, "CLUSTER", "REPLICATE", "b" * 40), "-ERR Unknown node " + "b" * 40)
            ask(mover, "SAVE")
            ask(master, "ACL", "SETUSER", "operator", "on", ">secret", "+@all", "~*", "&*")
            with mover.connect() as connection:
                wait_for(lambda: connection.ask("AUTH", "operator", "secret"), "user on the follower")
                self.assertEqual(connection.ask("CLUSTER", "REPLICATE", node_id(master)), b"OK")
                self.assertEqual(connection.ask("CLUSTER", "MYID").decode(), name)
                self.assertEqual(connection.ask("ACL", "WHOAMI"), b"operator")
                connection.ask("READONLY")
                self.assertEqual(connection.ask("GET", "k7"), b"7")
            view = cluster.wait_agreed()
            self.assertEqual([view[mover.port].master, view[other.port].master], [node_id(master), "-"])

            # The command line still names the old group.
            wait_for(lambda: votes(master), "promotion")
            mover.kill()
            mover.start()
            wait_for(lambda: listed(mover)[mover.port].id == name, "restart under the same name")
            ask(cluster.leader([master, mover]), "SET", "k0", "new")
            wait_for(lambda: ask(mover, "DEBUG", "DIGEST") == ask(master, "DEBUG", "DIGEST"), "equal digests")
