"""Tests WATCH during many writes by other clients. Only changes to the watched keys may abort a transaction."""

import unittest

from cluster import Cluster


class Watch(unittest.TestCase):
    def test_writes_to_other_keys_do_not_abort_a_transaction(self):
        with Cluster() as cluster:
            leader = cluster.wait_leader()
            with leader.connect(timeout=60) as writer:
                watchers = [leader.connect() for _ in range(60)]
                for number, watcher in enumerate(watchers):
                    self.addCleanup(watcher.close)
                    watcher.ask("WATCH", f"watched:{number}")
                for begin in range(0, 20_000, 1000):
                    writer.ask("MSET", *[word for i in range(begin, begin + 1000) for word in (f"other:{i}", "1")])
                writer.ask("SET", "watched:0", "1")
                aborted = []
                for number, watcher in enumerate(watchers):
                    watcher.ask("MULTI")
                    watcher.ask("SET", f"done:{number}", "1")
                    if watcher.ask("EXEC") is None:
                        aborted.append(number)
                self.assertEqual(aborted, [0])


if __name__ == "__main__":
    unittest.main()
