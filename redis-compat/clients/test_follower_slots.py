"""With `cluster-follower-slots yes`, every node is reported as a master, and every key can still be reached."""

import itertools
import subprocess
import unittest

from cluster import Cluster
from redis.cluster import RedisCluster
from redis.crc import key_slot


class FollowerSlots(unittest.TestCase):
    def test_every_node_is_a_master(self):
        cluster = self.enterContext(Cluster(options=["--cluster-follower-slots", "yes"]))
        leader, (first, second) = cluster.wait_leader(), cluster.followers()
        expected = [(0, 16381, leader.port), (16382, 16382, second.port), (16383, 16383, first.port)]
        for node in cluster.nodes:
            with node.connect() as client:
                slots = client.ask("CLUSTER", "SLOTS")
                self.assertEqual([(begin, end, master[1]) for begin, end, master in slots], expected)
                shards = client.ask("CLUSTER", "SHARDS")
                self.assertEqual([(*shard[1], shard[3][0][3]) for shard in shards], expected)
                self.assertEqual(client.ask("CLUSTER", "NODES").count(b"master"), 3)
                self.assertEqual(client.ask("CLUSTER", "REPLICAS", slots[0][2][2]), [])

        key = next(str(number) for number in itertools.count() if key_slot(str(number).encode()) == 16383)
        self.assertEqual(RedisCluster("127.0.0.1", second.port).incr(key), 1)
        self.assertEqual(subprocess.check_output(["redis-cli", "-c", "-p", str(first.port), "INCR", key]), b"2\n")


if __name__ == "__main__":
    unittest.main()
