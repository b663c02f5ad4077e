"""An RDB file has every write that was acknowledged before it was requested, whatever snapshot is running.
REDRAFT_SEED repeats a failure."""

import os
import random
import signal
import subprocess
import threading
import unittest

from cluster import SERVER, Cluster, wait_for
from resp import command

SEED = int(os.environ.get("REDRAFT_SEED", 50))
# The save point never comes, and automatic snapshots follow each other slowly while clients write.
OPTIONS = ["--save", "100000 1000000000", "--snapshot-log-entries", "20", "--snapshot-rate", "1mb"]


def dump_of(node):
    return (node.directory / "dump.rdb").read_bytes()


class Save(unittest.TestCase):
    def start(self, size, *options):
        self.cluster = self.enterContext(Cluster(size, [*OPTIONS, *options]))
        self.leader = self.enterContext(self.cluster.connect())
        self.leader.ask("DEBUG", "POPULATE", 3000, "key", 200)
        self.markers = 0

    def keep_writing(self):
        stop, connection = threading.Event(), self.enterContext(self.cluster.connect())

        def write():
            while not stop.wait(0.002):
                connection.ask("INCR", "noise")
        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)

    def mark(self):
        """Writes a key whose name is too short to be compressed in an RDB file."""
        self.markers += 1
        marker = b"marker-%04d" % self.markers
        self.leader.ask("SET", marker, "v")
        return marker

    def save(self, node):
        with node.connect() as connection:
            marker = self.mark()
            self.assertEqual(connection.ask("SAVE"), b"OK")
        return marker, dump_of(node)

    def overlapping_saves(self, node):
        with node.connect() as first, node.connect() as second:
            first.send("SAVE")
            marker = self.mark()
            self.assertEqual(second.ask("SAVE"), b"OK")
            dump = dump_of(node)
            self.assertEqual(first.read().value, b"OK")
        return marker, dump

    def bgsave(self, node):
        with node.connect() as connection:
            marker = self.mark()
            self.assertEqual(connection.ask("BGSAVE"), b"Background saving started")
            wait_for(lambda: connection.info("persistence")["rdb_bgsave_in_progress"] == "0", "end of BGSAVE", 60)
            self.assertEqual(connection.info("persistence")["rdb_last_bgsave_status"], "ok")
        return marker, dump_of(node)

    def download(self, node, *words):
        marker, file = self.mark(), self.cluster.directory / "downloaded.rdb"
        subprocess.run([*words, file], check=True, capture_output=True, timeout=120)
        return marker, file.read_bytes()

    def cli(self, node):
        return self.download(node, "redis-cli", "-p", str(node.port), "--rdb")

    def export(self, node):
        return self.download(node, SERVER, "--export", f"127.0.0.1:{node.port}")

    def test_save_during_automatic_snapshots(self):
        self.start(1)
        self.keep_writing()
        for _ in range(8):
            for _ in range(25):
                self.mark()
            marker, dump = self.save(self.cluster.nodes[0])
            self.assertTrue(marker in dump, marker)

    def test_generated_requests_on_all_nodes(self):
        self.start(3)
        self.keep_writing()
        dice = random.Random(SEED)
        ways = [self.save, self.overlapping_saves, self.bgsave] * 3 + [self.cli, self.export]
        for way in dice.sample(ways, len(ways)):
            for _ in range(dice.randrange(30)):
                self.mark()
            marker, dump = way(dice.choice(self.cluster.nodes))
            self.assertTrue(marker in dump, f"{way.__name__} lacks {marker}, seed {SEED}")

    def test_a_follower_catches_up_first(self):
        self.start(3)
        follower = self.cluster.followers()[0]
        with follower.connect() as connection:
            connection.ask("PING")
            follower.signal(signal.SIGSTOP)
            connection.send("SAVE")
            self.leader.send_raw(command("SET", "large", "x" * 100_000) * 50)
            for _ in range(50):
                self.leader.read()
            marker = self.mark()
            follower.signal(signal.SIGCONT)
            self.assertEqual(connection.read().value, b"OK")
            self.assertTrue(marker in dump_of(follower))
            for node in self.cluster.nodes:
                if node is not follower:
                    node.kill()
            connection.ask("CONFIG", "SET", "save", "")
            self.assertEqual(connection.ask("SAVE"), b"OK", "a snapshot without an RDB file needs no leader")

    def test_no_rdb_file_is_written_without_a_quorum(self):
        cluster = self.enterContext(Cluster(3, OPTIONS, short_timeout=True))
        survivor = cluster.followers()[0]
        for node in cluster.nodes:
            if node is not survivor:
                node.kill()
        with survivor.connect() as connection:
            self.assertIn(b"cannot confirm with a leader", connection.call("SAVE").raw)
            self.assertEqual(connection.info("persistence")["rdb_last_bgsave_status"], "err")

    def test_shutdown_save(self):
        self.start(1)
        node = self.cluster.nodes[0]
        marker = self.mark()
        self.leader.send("SHUTDOWN", "SAVE")
        wait_for(lambda: not node.alive, "exit", 60)
        self.assertTrue(marker in dump_of(node))

    def test_writes_during_a_save_count_as_unsaved(self):
        self.start(1, "--snapshot-log-entries", "100000")
        self.leader.ask("DEBUG", "POPULATE", 50_000)
        self.leader.ask("BGSAVE")
        marker = self.mark()
        wait_for(lambda: self.leader.info("persistence")["rdb_bgsave_in_progress"] == "0", "end of BGSAVE", 60)
        unsaved = 0 if marker in dump_of(self.cluster.nodes[0]) else 1
        self.assertEqual(int(self.leader.info("persistence")["rdb_changes_since_last_save"]), unsaved)
