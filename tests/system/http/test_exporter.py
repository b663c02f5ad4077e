"""Debian's redis exporter can parse every line of INFO, at the main port and at the proxy port."""

import re
import shutil
import unittest

from cluster import Process, free_ports, wait_for
from http_port import get
from resp import Connection
from shards.routing import Movable


@unittest.skipUnless(shutil.which("prometheus-redis-exporter"), "prometheus-redis-exporter is not installed")
class Exporter(unittest.TestCase):
    def scrape(self, node, port):
        """Returns the exporter's page for one port of the node."""
        own = free_ports(1)[0]
        exporter = Process(node.directory.parent / f"exporter{own}", own, [
            "prometheus-redis-exporter", "-redis.addr", f"redis://127.0.0.1:{port}", "-web.listen-address",
            f"127.0.0.1:{own}", "-debug", "-export-client-list"])
        exporter.http_port = own
        exporter.start()
        self.addCleanup(exporter.stop)
        page = wait_for(lambda: get(exporter, "/metrics")[1], "exporter")
        self.assertEqual(re.findall(r"msg=\"(?:couldn't parse|parse\w+ .*invalid).*", exporter.log.read_text()), [])
        return page

    def test_hashes_with_expiring_fields_are_counted(self):
        for shards, size in ((1, 3), (2, 1)):
            with self.subTest(shards=shards), Movable(shards, size, proxy=True) as cluster:
                node = cluster.leaders()[0]
                with Connection(node.proxy_port) as client:
                    for key in [cluster.new_key(position) for position in range(shards)]:
                        client.ask("HSET", key, "field", "v")
                        client.ask("HEXPIRE", key, 1000, "FIELDS", 1, "field")
                    client.call("NOSUCH")
                self.assertIn('\nredis_db_keys{db="db0"} 1\n', self.scrape(node, node.port))
                self.assertIn(f'\nredis_db_keys{{db="db0"}} {shards}\n', self.scrape(node, node.proxy_port))
