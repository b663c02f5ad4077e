"""Values and requests that are too large for one event loop iteration are answered without a leader change."""

import subprocess
import tempfile
import unittest

from cluster import SERVER, Cluster

SIZE = 100_000_000


class LargeValues(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(short_timeout=True)
        cls.addClassCleanup(cls.cluster.__exit__, None)
        cls.cluster.__enter__()
        cls.connection = cls.cluster.wait_leader().connect(timeout=120)
        cls.addClassCleanup(cls.connection.close)

    def setUp(self):
        self.before = self.cluster.term_and_leader()

    def tearDown(self):
        self.assertEqual(self.cluster.term_and_leader(), self.before)

    def test_large_replies(self):
        self.assertEqual(self.connection.ask("SETRANGE", "big", str(SIZE - 1), "x"), SIZE)
        self.assertEqual(len(self.connection.ask("GET", "big")), SIZE)
        self.assertEqual([len(value) for value in self.connection.ask("MGET", "big", "big")], [SIZE] * 2)
        self.assertEqual(len(self.connection.ask("GETRANGE", "big", "0", "-2")), SIZE - 1)
        self.connection.ask("MULTI")
        self.connection.ask("GET", "big")
        self.connection.ask("GET", "big")
        self.assertEqual([len(value) for value in self.connection.ask("EXEC")], [SIZE] * 2)
        self.connection.ask("CONFIG", "SET", "script-memory-max", "500mb")
        self.assertEqual(len(self.connection.ask("EVAL", "return redis.call('get','big')", "0")), SIZE)

    def test_large_changes(self):
        self.connection.ask("SETRANGE", "a", str(SIZE - 1), "a")
        self.assertEqual(self.connection.ask("BITOP", "NOT", "b", "a"), SIZE)
        self.assertEqual(self.connection.ask("BITCOUNT", "b"), 8 * SIZE - 3)
        self.assertEqual(self.connection.ask("APPEND", "b", "tail"), SIZE + 4)
        self.assertEqual(self.connection.ask("COPY", "b", "c"), 1)

    def test_an_unbounded_random_sample_is_refused(self):
        self.connection.ask("SADD", "s", "member")
        self.assertIn(b"would exceed proto-max-bulk-len", self.connection.call("SRANDMEMBER", "s", "-1000000000").value)

    def test_more_than_a_million_names(self):
        names = [str(number) for number in range(1_100_000)]
        self.assertEqual(self.connection.ask("DEL", *names), 0)

    def test_a_large_value_is_imported(self):
        """Imports a list of a hundred 1 MB elements, sent as one value. A checksum of 0 means that the file has
        none."""
        element = b"\x80" + (1_000_000).to_bytes(4, "big") + b"x" * 1_000_000
        with tempfile.NamedTemporaryFile(suffix=".rdb") as file:
            file.write(b"REDIS0009\x01\x04list\x40\x64" + element * 100 + b"\xff" + bytes(8))
            file.flush()
            done = subprocess.run([SERVER, "--import", file.name, f"127.0.0.1:{self.cluster.wait_leader().port}"],
                                  capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertEqual(self.connection.ask("LLEN", "list"), 100)


if __name__ == "__main__":
    unittest.main()
