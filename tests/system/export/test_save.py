"""An RDB file has every write that was acknowledged before it was requested, whatever snapshot is running.
REDRAFT_SEED repeats a failure."""

import os
import random
import shutil
import signal
import subprocess
import threading
import unittest
from pathlib import Path

from cluster import SERVER, Cluster, Proxied, RedisServer, StandaloneProxy, wait_for
from resp import command
from shards.sharded import Sharded

SEED = int(os.environ.get("REDRAFT_SEED", 50))
# Automatic snapshots follow each other slowly while clients write.
OPTIONS = ["--snapshot-log-entries", "20", "--snapshot-rate", "1mb"]


def dump_of(node):
    return (node.directory / "dump.rdb").read_bytes()


def persistence(connection, *names):
    info = connection.info("persistence")
    return [info[f"rdb_{name}"] for name in names]


def next_second(connection):
    """Returns LASTSAVE once a save would change it."""
    last = connection.ask("LASTSAVE")
    wait_for(lambda: int(connection.ask("TIME")[0]) > last, "the next second")
    return last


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

    def test_the_backup_script_of_a_redis(self):
        cluster = self.enterContext(Proxied(3))
        self.leader, self.markers = self.enterContext(cluster.connect()), 0
        follower = cluster.followers()[0]
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        for server in cluster.wait_leader(), follower, proxy:
            with server.connect() as connection:
                last, marker = next_second(connection), self.mark()
                self.assertEqual(connection.ask("BGSAVE"), b"Background saving started")
                wait_for(lambda: connection.ask("LASTSAVE") != last, "a new LASTSAVE")
                path = Path(*(connection.ask("CONFIG", "GET", name)[1].decode() for name in ("dir", "dbfilename")))
            redis = RedisServer()
            shutil.copy(path, redis.directory)
            with redis, redis.connect() as restored:
                self.assertEqual(restored.ask("GET", marker), b"v")

    def test_only_a_complete_file_is_reported_as_a_save(self):
        self.start(1)
        node, = self.cluster.nodes
        last, dump = next_second(self.leader), node.directory / "dump.rdb"

        def take_snapshots():
            for words in ("BGREWRITEAOF",), *[("INCR", "n")] * 30, ("DEBUG", "RELOAD"):
                self.leader.ask(*words)
        take_snapshots()
        self.assertEqual((self.leader.ask("LASTSAVE"), dump.exists()), (last, False))
        self.assertEqual(persistence(self.leader, "saves", "changes_since_last_save"), ["0", "3030"])

        dump.mkdir()  # the new file cannot get its name
        self.assertIn(b"Cannot write the RDB file", self.leader.call("SAVE").value)
        self.assertIn(b"Errors trying to SHUTDOWN", self.leader.call("SHUTDOWN", "SAVE").value)
        self.leader.ask("BGSAVE")
        wait_for(lambda: persistence(self.leader, "bgsave_in_progress") == ["0"], "end of BGSAVE")
        take_snapshots()
        self.assertEqual(persistence(self.leader, "last_bgsave_status", "last_save_time"), ["err", str(last)])
        self.assertEqual(self.leader.info("persistence")["aof_last_bgrewrite_status"], "ok")
        self.assertEqual(list(node.directory.glob("dump.rdb*")), [dump])

        dump.rmdir()
        self.leader.ask("SAVE")
        self.assertEqual(persistence(self.leader, "last_bgsave_status", "changes_since_last_save"), ["ok", "0"])
        self.mark()
        self.leader.ask("DEBUG", "RELOAD")
        node.stop()
        self.cluster.start()
        with self.cluster.connect() as connection:
            self.assertNotEqual(persistence(connection, "changes_since_last_save"), ["0"])

    def test_a_scheduled_save_hides_the_end_of_the_one_before(self):
        self.start(1)
        last = next_second(self.leader)
        self.leader.send_raw(command("BGSAVE") + command("SET", "late-key", "v") + command("BGSAVE", "SCHEDULE"))
        self.assertFalse(any(self.leader.read().is_error for _ in range(3)))
        wait_for(lambda: self.leader.ask("LASTSAVE") != last, "a new LASTSAVE", 60, 0.001)
        self.assertTrue(b"late-key" in dump_of(self.cluster.nodes[0]))

    def test_a_proxy_refuses_a_save_whose_file_its_client_would_miss(self):
        shards, machines = self.enterContext(Sharded(2, 1)), self.enterContext(Cluster(3))
        with machines.followers()[0].connect() as connection:
            connection.ask("CONFIG", "SET", "cluster-announce-ip", "127.0.0.2")
        with machines.connect() as leader:
            wait_for(lambda: b"127.0.0.2" in leader.ask("CLUSTER", "NODES"), "the other address")
        for cluster in shards, machines:
            with StandaloneProxy(cluster.nodes) as proxy, proxy.connect() as connection:
                for words in ("SAVE",), ("BGSAVE",), ("BGSAVE", "SCHEDULE"):
                    self.assertIn(b"Send the command to the main port", connection.call(*words).value)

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
            self.assertEqual(connection.ask("DEBUG", "RELOAD"), b"OK", "a snapshot without an RDB file needs no leader")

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

    def test_a_signal_saves_if_its_directive_says_so(self):
        options = ["--shutdown-on-sigterm", "save", "--shutdown-on-sigint", "save now"]
        cluster = self.enterContext(Cluster(3, options, short_timeout=True))
        self.leader, self.markers = self.enterContext(cluster.connect()), 0
        marker, leader, (follower, last) = self.mark(), cluster.wait_leader(), cluster.followers()
        for node, number in (follower, signal.SIGINT), (leader, signal.SIGTERM), (last, signal.SIGTERM):
            node.signal(number)
            self.assertEqual(node.process.wait(60), 0, node.log_tail())
        self.assertTrue(marker in dump_of(follower) and marker in dump_of(leader))
        self.assertIn("Exiting without a new RDB file: Cannot save", last.log_tail())

    def test_writes_during_a_save_count_as_unsaved(self):
        self.start(1, "--snapshot-log-entries", "100000")
        self.leader.ask("DEBUG", "POPULATE", 50_000)
        self.leader.ask("BGSAVE")
        marker = self.mark()
        wait_for(lambda: self.leader.info("persistence")["rdb_bgsave_in_progress"] == "0", "end of BGSAVE", 60)
        unsaved = 0 if marker in dump_of(self.cluster.nodes[0]) else 1
        self.assertEqual(int(self.leader.info("persistence")["rdb_changes_since_last_save"]), unsaved)
