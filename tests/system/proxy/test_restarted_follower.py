"""What a node says about the slots, and where its proxy port sends them, right after a restart."""

import unittest

from cluster import SANITIZED, Cluster, Proxied, wait_for
from resp import Connection, command
from shards.routing import Movable, slot_of
from shards.sharded import ask


def first_reply(port, *words):
    """Returns the first reply of a starting node that is not -LOADING."""
    def attempt():
        with Connection(port) as client:
            reply = client.call(*words)
        return None if reply.raw.startswith(b"-LOADING") else reply
    return wait_for(attempt, "reply", step=0.001)


def masters(reply):
    return [(first, last, master[1]) for first, last, master, *_ in reply.plain()]


class SlotMap(unittest.TestCase):
    def check(self, node):
        expected = masters(first_reply(node.port, "CLUSTER", "SLOTS"))
        for _ in range(5):
            node.kill()
            node.start()
            self.assertEqual(masters(first_reply(node.port, "CLUSTER", "SLOTS")), expected)

    def test_one_shard(self):
        self.check(self.enterContext(Cluster()).followers()[0])

    def test_two_shards(self):
        cluster = self.enterContext(Movable(2, 3, ("--leader-spread", "no")))
        self.check(next(node for node in cluster.groups[1] if node is not cluster.leader(cluster.groups[1])))

    def test_without_a_quorum_the_map_still_names_a_member(self):
        cluster = self.enterContext(Cluster())
        for node in cluster.nodes:
            node.kill()
        cluster.nodes[1].start()
        [(first, last, port)] = masters(first_reply(cluster.nodes[1].port, "CLUSTER", "SLOTS"))
        self.assertEqual((first, last), (0, 16383))
        self.assertIn(port, [node.port for node in cluster.nodes])


class MissedMove(unittest.TestCase):
    def test_the_keys_are_served_while_their_former_owner_is_down(self):
        """Slots move from the second shard to the first. The follower is in the target, the source or neither."""
        # The follower has to hear of the move within leaderless-wait, and a sanitizer makes its start much slower.
        options = ("--leader-spread", "no", *(("--leaderless-wait", "8000") if SANITIZED else ()))
        cluster = self.enterContext(Movable(3, 3, options, short_timeout=True, proxy=True))
        source = cluster.groups[1]
        for group in cluster.groups:
            key, target = cluster.new_key(1), cluster.name(0)
            ask(cluster.leader(source), "SET", key, "kept")
            follower = next(node for node in group if node is not cluster.leader(group))
            follower.kill()
            ask(cluster.leader(source), "CLUSTER", "SETSLOT", slot_of(key), "NODE", target)
            wait_for(lambda: all(cluster.position_of(key, node) == 0 for node in cluster.nodes if node.alive), "move")
            stopped = [node for node in source if node is not follower]
            for node in stopped:
                node.kill()
            follower.start()
            self.assertEqual(first_reply(follower.proxy_port, "GET", key).value, b"kept")
            for node in stopped:
                node.start()
            cluster.wait_agreed()


class ReplayingLeader(unittest.TestCase):
    def test_pops_that_wait_for_the_replay_keep_their_order(self):
        cluster = self.enterContext(Proxied())
        leader, successor = cluster.wait_leader(), cluster.followers()[0]
        slow_write = "redis.call('incr', 'n') for i = 1, 1000000 do end"
        for _ in range(400):
            ask(leader, "EVAL", slow_write, 0)
        cluster.wait_equal(120)
        successor.kill()
        successor.start()
        with Connection(leader.proxy_port) as admin:
            wait_for(lambda: admin.ask("FAILOVER", "TO", successor.host, successor.port), "start of the transfer")
        wait_for(lambda: ask(successor, "ROLE")[0] == b"master", "transfer", 120)
        waiters = [self.enterContext(successor.connect()) for _ in range(11)]
        for waiter in waiters:  # the reply to ECHO shows that the node has read the pop
            waiter.send_raw(command("ECHO", "") + command("BLPOP", "queue", 0))
            waiter.read()
        with successor.connect() as client:
            wait_for(lambda: client.info("clients")["blocked_clients"] == "11", "blocked clients", 120)
            client.ask("RPUSH", "queue", *range(11))
        self.assertEqual([int(waiter.read().plain()[1]) for waiter in waiters], list(range(11)))
