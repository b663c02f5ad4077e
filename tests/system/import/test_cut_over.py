"""The commands of docs/operate/migrate.md, "From Redis to redraft", run as pasted."""

import re
import subprocess
import sys
import threading
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import ROOT, Cluster, wait_for  # noqa: E402
from test_replicaof import source_of, start_source, wait_caught_up, wait_up  # noqa: E402

GUIDE = (ROOT / "docs/operate/migrate.md").read_text().partition("## Import a file")[0]
BLOCKS = re.findall(r"(?:^    .*\n)+", GUIDE, re.MULTILINE)


class CutOver(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3))

    def setUp(self):
        self.prepare, self.follow, self.cut_over, self.shut_down = BLOCKS
        self.source = self.enterContext(start_source("--databases", "32", "--rename-command", "APPEND", "ATTACH"))
        self.there = self.enterContext(self.source.connect())
        with self.cluster.connect() as leader:
            leader.ask("REPLICAOF", "NO", "ONE")
            leader.ask("FLUSHALL")

    def paste(self, block, node=None):
        """Returns the lines that the block prints."""
        names = {"OLD": "127.0.0.1", "NEW": "127.0.0.1", "6379": self.source.port,
                 "7001": (node or self.cluster.wait_leader()).port}
        script = re.sub(rf"\b({'|'.join(names)})\b", lambda found: str(names[found[0]]), block)
        done = subprocess.run(["sh", "-e", "-c", script], capture_output=True, text=True, timeout=60, check=True)
        return done.stdout.splitlines()

    def test_every_acknowledged_write_arrives_and_the_fence_stays(self):
        replies = []

        def write():
            with self.source.connect() as client:
                while not replies or not replies[-1].is_error:
                    replies.append(client.call("INCR", "n"))
        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        self.assertEqual(self.paste(self.prepare)[-2:], ["OK", "OK"])
        self.assertEqual(self.paste(self.follow), ["OK"])
        wait_up(self.cluster)
        before = len(replies)
        wait_for(lambda: len(replies) > before + 100, "more writes")
        self.assertEqual(self.paste(self.cut_over, self.cluster.followers()[0])[-1], "not ready")
        wait_for(lambda: self.paste(self.cut_over) == ["OK"] * 3, "cut-over")
        writer.join(60)
        with self.cluster.connect() as leader:
            self.assertEqual(leader.ask("INCR", "n"), replies[-2].plain() + 1)
        for words in ("INCR", "n"), ("EVAL", "return redis.call('INCR', 'n')", 0):
            self.assertIn(b"NOREPLICAS", self.there.call(*words).value)
        self.paste(self.shut_down)
        self.assertEqual(self.source.process.wait(60), 0)

    def test_no_cut_over_before_the_dump_is_loaded(self):
        self.there.ask("SET", "k", "v")
        self.there.ask("CONFIG", "SET", "repl-diskless-sync-delay", 600)
        self.paste(self.follow)
        wait_for(lambda: self.there.info("replication")["connected_slaves"] == "1", "link")
        self.assertEqual(self.paste(self.cut_over)[-1], "not ready")

    def test_no_cut_over_while_anything_is_left_out(self):
        def assert_still_counted(links):
            wait_for(lambda: int(self.there.info("stats")["sync_partial_ok"]) == first + links, "partial resync")
            wait_up(self.cluster)
            wait_caught_up(self.cluster, self.source)
            self.assertEqual(source_of(self.cluster)["master_left_out"], "2")

        self.paste(self.follow)
        wait_up(self.cluster)
        first = int(self.there.info("stats")["sync_partial_ok"])
        self.there.ask("ATTACH", "k", "an unknown command")
        self.there.ask("MSET", "moved", "to a database that the cluster lacks")
        self.there.ask("MOVE", "moved", 20)
        assert_still_counted(0)
        self.there.ask("CLIENT", "KILL", "TYPE", "replica")
        assert_still_counted(1)
        heir = self.cluster.followers()[0]
        with heir.connect() as connection:
            self.cluster.wait_equal()
            connection.ask("SAVE")
        heir.kill()
        self.cluster.start()
        self.cluster.hand_over(heir, 100)
        assert_still_counted(2)
        self.assertEqual(self.paste(self.cut_over)[-1], "not ready")
        self.cluster.wait_equal()
