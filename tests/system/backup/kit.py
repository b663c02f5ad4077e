"""Helpers for backup tests: a write load that records points in time, and clusters that start from a restore."""

import random
import shutil
import subprocess
import threading

from cluster import SERVER, Growing, wait_for


def tool(*arguments, **options):
    return subprocess.run([SERVER, *map(str, arguments)], capture_output=True, timeout=120, **options)


def archive_info(node):
    with node.connect() as connection:
        info = connection.info("persistence")
    return {name: value for name, value in info.items() if name.startswith("archive")}


class Load(threading.Thread):
    """Writes continuously, pausing only to record the log index and digest of a point in time."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.node, self.lock, self.over = cluster.connect(timeout=60), threading.Lock(), threading.Event()

    def run(self):
        choose = random.Random(1)
        while not self.over.is_set():
            with self.lock:
                for _ in range(20):
                    key = choose.randrange(500)
                    command = choose.choice([("SET", f"s{key}", "v" * choose.randrange(20000)), ("DEL", f"s{key}"),
                                             ("RPUSH", f"l{key}", key), ("HINCRBY", f"h{key}", "f", 1)])
                    self.node.ask(*command)

    def moment(self):
        with self.lock:
            digest = self.node.ask("DEBUG", "DIGEST")
            return int(self.node.info("raft")["raft_applied_index"]), digest

    def hand_over(self, cluster):
        """Transfers leadership, so that the next writes go to another leader."""
        with self.lock:
            cluster.hand_over()
            self.node.close()
            self.node = cluster.connect(timeout=60)

    def time(self):
        """Returns a time on the node's clock in milliseconds, and the digest at that time. All further writes are
        later."""
        def now():
            seconds, microseconds = self.node.call("TIME").value
            return int(seconds.value) * 1000 + int(microseconds.value) // 1000
        with self.lock:
            digest, time_ms = self.node.ask("DEBUG", "DIGEST"), now()
            wait_for(lambda: now() > time_ms + 20, "a later time")
            return time_ms + 10, digest

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        self.join()
        self.node.close()


class Restored(Growing):
    """A cluster of one node whose directory is restored from `source`."""

    def __init__(self, source, *wishes):
        super().__init__(1)
        directory = self.nodes[0].directory
        self.told = tool("--restore", source, "--dir", directory, *wishes)
        if self.told.returncode != 0:
            shutil.rmtree(self.directory)
            raise AssertionError(self.told.stderr.decode())

    def digest(self):
        with self.connect() as node:
            return node.ask("DEBUG", "DIGEST")
