"""Scans continue through an upgrade from 0.6.0, and its logged scripts keep their effects."""

import tempfile
import unittest
from pathlib import Path

from cluster import SERVER, Cluster, wait_for
from released.test_released import level_of, setUpModule, unpack_server  # noqa: F401
from resp import Connection
from shards.sharded import Sharded
from shards.test_scans import KINDS, SMALL, Scanned

# At level 7, each of these calls has another result.
STORES_RESULTS = """
for _, words in ipairs({{'SCAN', 0}, {'SCAN', 0, 'COUNT', 99999}, {'SSCAN', 'set', 0}, {'HSCAN', 'expiring', 0},
                        {'ZSCAN', 'zset', 2^30 + 1}, {'VADD', 'k'}, {'INFO'},
                        {'JSON.SET', 'k', '$', 1, 'FPHA', 'FP16'}}) do
  redis.call('RPUSH', 'results', redis.sha1hex(cjson.encode(redis.pcall(unpack(words)))))
end"""


class Cursors(unittest.TestCase):
    def setUp(self):
        self.old_server = unpack_server("d6df3cc9", Path(self.enterContext(tempfile.TemporaryDirectory())))

    @staticmethod
    def upgrade(node):
        node.kill()
        node.command[0] = str(SERVER)
        node.start()
        node.wait_ready(60)
        wait_for(lambda: level_of(node) >= 7, "feature level 7")

    def finish(self, scanned, cursor, seen):
        """Continues a scan, and returns its cursors."""
        cursors = []
        while cursor != 0 and len(cursors) < 1000:
            cursor, found = scanned.page("direct", cursor, "COUNT", 200)
            seen = [*seen, *found]
            cursors.append(cursor)
        self.assertEqual((cursor, scanned.names - set(seen)), (0, set()), scanned.kind)
        return cursors

    def test_old_cursors_and_entries_after_an_upgrade(self):
        with Cluster(1, server=self.old_server) as cluster:
            with cluster.connect() as client:
                cases = [Scanned(client, kind) for kind in KINDS] + [Scanned(client, "keys", b"{06S}")]  # in slot 0
                for scanned in cases:
                    scanned.add(1200)
                begun = [(scanned, *scanned.page(way, 0, "COUNT", 300)) for scanned in cases
                         for way in ("direct", "logged script") if (scanned.prefix, way) != (b"{06S}", "logged script")]
                client.ask("EVAL", STORES_RESULTS, 0)
                results = client.ask("LRANGE", "results", 0, -1)
            self.upgrade(cluster.nodes[0])
            with cluster.connect() as client:
                self.assertEqual(client.ask("LRANGE", "results", 0, -1), results)
                for scanned, cursor, seen in begun:
                    scanned.client = client
                    self.assertLess(max(self.finish(scanned, cursor, seen)), SMALL)

    def test_shards_of_both_releases(self):
        with Sharded(2, 1, proxy=True, server=self.old_server) as cluster:
            with Connection(cluster.nodes[0].proxy_port) as client:
                scanned = Scanned(client, "keys")
                scanned.add(1500)
            for node in reversed(cluster.nodes):
                self.upgrade(node)
                cluster.wait_agreed()
                for other in cluster.nodes:
                    with Connection(other.proxy_port) as scanned.client:
                        self.finish(scanned, *scanned.page("direct", 0))
            with Connection(cluster.nodes[0].proxy_port) as scanned.client:
                wait_for(lambda: scanned.page("direct", 0, "COUNT", 1000000)[0] == 0, "news of the other shard's level")


if __name__ == "__main__":
    unittest.main()
