"""Tests scripts and libraries that use megabytes of Lua memory before they run."""

import unittest

from cluster import Cluster

LIBRARY = """#!lua name=squares
local squares = {}
for i = 1, 200000 do squares[i] = i * i end
redis.register_function('add_square', function(keys, words)
    return redis.call('INCRBY', keys[1], squares[tonumber(words[1])])
end)"""


class LargeCode(unittest.TestCase):
    def test_runs_on_every_node(self):
        with Cluster(short_timeout=True) as cluster, cluster.connect(timeout=60) as connection:
            text = "a" * 2_000_000
            self.assertEqual(connection.ask("EVAL", f"return redis.call('APPEND', KEYS[1], '{text}')", 1, "text"),
                             len(text))
            connection.ask("FUNCTION", "LOAD", LIBRARY)
            self.assertEqual(connection.ask("FCALL", "add_square", 1, "sum", 12), 144)
            cluster.wait_equal()
