"""A cluster that a released version has made grows into a sharded one, once it is upgraded."""

import tempfile
import unittest
from pathlib import Path

from cluster import SERVER, Cluster, wait_for
from released.content import content, differences
from released.test_floor import BELOW_FLOOR
from released.test_released import RELEASES, Stored, setUpModule, unpack_server  # noqa: F401
from shards.sharded import NO_SLOTS, Sharded, ask, call, cluster_info

# A moved key keeps its TTL, so its expiry time changes by a network delay and by the difference between the shards'
# logical clocks, which has either sign. shards.test_key_state.EqualClocks checks the move without that difference.
EXPIRY_CHANGE_MS = range(-250, 2000)


def content_of(leader):
    with leader.connect() as connection:
        return content(connection)


def address_of(node):
    """Returns the arguments of CLUSTER MEET for a node of a stored cluster."""
    return "127.0.0.1", node.port, node.port + 3


class Growth(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="released-")))

    def assert_same_content(self, before, leaders):
        parts = [content_of(leader) for leader in leaders]
        keys = [{name for name in part if isinstance(name, tuple)} for part in parts]
        self.assertTrue(all(keys))
        self.assertFalse(set.intersection(*keys))
        after = parts[0] | parts[1]  # the users, functions and settings are those of the new shard
        for key in keys[1] & before.keys():
            kind, expiry, value = after[key]
            if expiry - before[key][1] in EXPIRY_CHANGE_MS:
                after[key] = kind, before[key][1], value
        self.assertEqual(differences(before, after), [])

    def test_stored_data_is_divided_among_shards(self):
        for release in (release for release, (_, level) in RELEASES.items() if level < 3):
            with (self.subTest(release), Stored(release, unpack_server(release, self.directory)) as old,
                  Sharded(0) as new):
                joiner, = new.start_group(1, *NO_SLOTS)
                for node in old.nodes:
                    node.stop()
                    node.command[0] = str(SERVER)
                old.start()
                before = content_of(old.wait_leader())
                wait_for(lambda: ask(joiner, "CLUSTER", "MEET", *address_of(old.nodes[2])), "meeting")
                self.assertEqual(ask(joiner, "CLUSTER", "REBALANCE"), 8192)
                wait_for(lambda: cluster_info(joiner)["cluster_slots_moving"] == "0", "end of the rebalance", 60)
                self.assert_same_content(before, (old.wait_leader(), joiner))
                old.wait_equal()

                # The released version would serve slots that are gone.
                node = old.followers()[0]
                node.stop()
                node.command[0] = str(self.directory / f"redraft-server-{release}")
                node.start()
                self.assertNotEqual(node.process.wait(60), 0)

    def test_a_group_below_the_floor_cannot_be_met(self):
        for release, options in BELOW_FLOOR:
            server = unpack_server(release, self.directory)
            with (self.subTest(release), Cluster(1, ("--cluster-enabled", "yes", *options), server=server) as old,
                  Sharded(0) as new):
                new.start_group(1, *NO_SLOTS)
                ask(old.nodes[0], "SET", "key", "value")
                self.assertEqual(call(new.nodes[0], "CLUSTER", "MEET", "127.0.0.1", old.nodes[0].port),
                                 "-ERR The feature level of that group is too low. Upgrade it first")
                self.assertEqual(ask(old.nodes[0], "INCR", "counter"), 1)
                for node in (*old.nodes, *new.nodes):
                    self.assertEqual(cluster_info(node)["cluster_known_nodes"], "1")
