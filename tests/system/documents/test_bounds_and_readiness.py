"""Searches that must not end a node, delete data, exhaust its memory or leave it looking ready."""

import json
import unittest
from pathlib import Path

from cluster import SANITIZED, Cluster, free_ports, wait_for
from http_port import get
from shards.sharded import Sharded, ask

MEGABYTE = "x" * (1 << 20)
FILL = "for i = 1, ARGV[1] do redis.call('HSET', 'd:' .. i, 't', ARGV[2]) end"


def peak_megabytes(node):
    status = dict(line.split(":", 1) for line in Path(f"/proc/{node.pid}/status").read_text().splitlines())
    return int(status["VmHWM"].split()[0]) >> 10


def copies(field, count):
    return [3 * count, *(word for i in range(count) for word in (field, "AS", f"a{i}"))]


class Refusals(unittest.TestCase):
    def test_a_word_without_a_stem_is_indexed_and_found(self):
        with Cluster(1) as cluster, cluster.connect() as client:
            client.ask("FT.CREATE", "i", "LANGUAGE", "greek", "SCHEMA", "t", "TEXT")
            client.ask("HSET", "k", "t", "ισαισα")
            self.assertEqual(client.ask("FT.SEARCH", "i", "ισαισα", "LANGUAGE", "greek", "NOCONTENT"), [1, b"k"])

    def test_errorstats_keeps_counting_new_codes(self):
        with Cluster(1) as cluster, cluster.connect() as client:
            for number in range(130):
                client.call("FT.SEARCH", f"missing{number}", "*")
                client.call("EVAL", f"return redis.error_reply('CODE{number} text')", 0)
            client.call("EVALSHA", "0" * 40, 0)
            errors = client.info("errorstats")
            self.assertEqual((errors["errorstat_NOSCRIPT"], errors["errorstat_ERR"]), ("count=1", "count=130"))
            self.assertLessEqual(len(errors), 128)

    def test_a_large_reply_is_refused_while_it_is_built(self):
        union = "$[" + ",".join(['"f"'] * 600) + "]"
        search = ("FT.SEARCH", "hashes", "*", "RETURN", *copies("f", 600))
        aggregate = ("FT.AGGREGATE", "hashes", "*", "LOAD")
        commands = [
            search,
            ("EVAL_RO", "return redis.call(unpack(ARGV))", 0, *search),
            ("FT.SEARCH", "documents", "*", "RETURN", 1, union, "DIALECT", 3),
            ("FT.AGGREGATE", "documents", "*", "LOAD", 1, union, "DIALECT", 3),
            (*aggregate, *copies("f", 600)),
            (*aggregate, *copies("f", 25), "WITHCURSOR"),
            (*aggregate, 1, "f", "SORTBY", 1, "@f", "MAX", 100,
             *(word for i in range(25) for word in ("APPLY", "@f", "AS", f"a{i}"))),
        ]
        with Cluster(1, ("--maxmemory", "32mb")) as cluster, cluster.connect() as client:
            node = cluster.nodes[0]
            client.ask("FT.CREATE", "hashes", "SCHEMA", "t", "TAG")
            client.ask("FT.CREATE", "documents", "ON", "JSON", "SCHEMA", "$.t", "TAG")
            client.ask("JSON.SET", "document", "$", json.dumps({"f": MEGABYTE}))
            for i in range(10):
                client.ask("HSET", i, "f", MEGABYTE)
            for command in commands:
                with self.subTest(command[:6]):
                    Path(f"/proc/{node.pid}/clear_refs").write_text("5")
                    before = peak_megabytes(node)
                    self.assertRegex(client.call(*command).value, b"^OOM")
                    if not SANITIZED:  # shadow memory and quarantined blocks are resident too
                        self.assertLess(peak_megabytes(node) - before, 200)
            self.assertEqual(len(client.ask("FT.SEARCH", "hashes", "*", "RETURN", *copies("f", 2))), 21)

    def test_shards_refuse_together(self):
        with Sharded(2, options=("--maxmemory", "32mb")) as cluster:
            for node, key in zip(cluster.nodes, "ba"):
                ask(node, "HSET", key, "f", MEGABYTE)
            ask(cluster.nodes[0], "FT.CREATE", "i", "SKIPINITIALSCAN", "SCHEMA", "t", "TAG")
            for node, key in zip(cluster.nodes, "ba"):
                with node.connect() as client:
                    self.assertRegex(client.call("FT.DROPINDEX", "i", "DD").value, b"SKIPINITIALSCAN")
                    self.assertEqual(client.ask("EXISTS", key), 1)
                    self.assertRegex(client.call("FT.SEARCH", "i", "*", "RETURN", *copies("f", 40)).value, b"^OOM")


class Readiness(unittest.TestCase):
    def test_only_a_node_that_rebuilds_alone_is_not_ready(self):
        for mode in ("stale", None):
            with self.subTest(mode):
                self.check_readiness(("--read-mode", mode) if mode else ())

    def test_a_restarted_node_serves_no_stale_read_before_it_has_replayed_its_log(self):
        with Cluster(2, ("--read-mode", "stale")) as cluster:
            follower, = cluster.followers()
            with cluster.connect() as client:
                for _ in range(100):
                    client.ask("EVAL", "for i = 1, 5000 do redis.call('INCR', 'n') end", 0)
            follower.kill()
            follower.start()

            def read():
                try:
                    with follower.connect() as client:
                        client.call("READONLY")
                        reply = client.call("GET", "n")
                except OSError:
                    return None
                return None if reply.is_error else [reply.value]
            self.assertEqual(wait_for(read, "a read", 60, step=0.005), [b"500000"])

    def check_readiness(self, options):
        cluster = Cluster(2, options)
        for node, port in zip(cluster.nodes, free_ports(2)):
            node.http_port = port
            node.command += ["--http-port", str(port)]

        def incomplete(node):
            with node.connect() as client:
                return int(client.info("search")["search_incomplete_indexes"])

        with cluster:
            follower, = cluster.followers()
            for node in cluster.nodes:
                wait_for(lambda node=node: get(node, "/readyz")[0] == 200, "readiness")
            with cluster.connect() as client:
                client.ask("EVAL", FILL, 0, 1000, " ".join(f"word{i}" for i in range(500)))
                client.ask("FT.CREATE", "i", "SCHEMA", "t", "TEXT")

            def built(node):
                self.assertNotIn("[-]search", get(node, "/readyz")[1])
                return incomplete(node) == 0
            wait_for(lambda: all([built(node) for node in cluster.nodes]), "indexes", 60)

            follower.kill()
            follower.start()
            follower.wait_ready()
            wait_for(lambda: get(follower, "/readyz")[0] == 200, "readiness", 60, step=0.005)
            self.assertEqual(incomplete(follower), 0)


if __name__ == "__main__":
    unittest.main()
