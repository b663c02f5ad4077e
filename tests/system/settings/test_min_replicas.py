"""min-replicas-to-write and min-replicas-max-lag."""

import signal
import sys
import time
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import RedisServer, wait_for  # noqa: E402
from configured import Configured  # noqa: E402

WRITE = "return redis.call('set', KEYS[1], 'script')"
COMMANDS = [
    ("SET", "k", "w"), ("GET", "k"), ("DEL", "k"), ("FLUSHALL",), ("BLPOP", "list", 1), ("PUBLISH", "news", "m"),
    ("PFCOUNT", "none"), ("EVAL", WRITE, 1, "k"), ("EVAL", "#!lua\n" + WRITE, 1, "k"), ("SCRIPT", "LOAD", "return 1"),
    ("EVAL", "return redis.call('get', KEYS[1])", 1, "k"), ("ACL", "SETUSER", "app"), ("CONFIG", "SET", "maxmemory", 0),
    ("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)"),
    ("MULTI",), ("GET", "k"), ("SET", "k", "w"), ("EXEC",),
    ("MULTI",), ("GET", "k"), ("PUBLISH", "news", "m"), ("EXEC",), ("GET", "k")]


def outcome(reply):
    return reply.value.split()[0] if reply.is_error else reply.plain()


class MinReplicas(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Configured(3))

    def setUp(self):
        self.leader = self.enterContext(self.cluster.connect())
        self.addCleanup(self.leader.ask, "CONFIG", "SET", "min-replicas-to-write", 0, "min-replicas-max-lag", 10)

    def writes(self):
        return outcome(self.leader.call("SET", "k", "v")) != b"NOREPLICAS"

    def test_the_same_commands_are_refused_as_by_redis(self):
        def outcomes(client, operator):
            client.ask("EVAL", WRITE, 1, "k")
            for words in (("MULTI",), ("SET", "k", "queued")):
                client.ask(*words)
            operator.ask("CONFIG", "SET", "min-replicas-to-write", 5)
            return [outcome(client.call(*words)) for words in [("EXEC",), *COMMANDS]]
        with RedisServer() as redis, redis.connect() as client, redis.connect() as operator:
            expected = outcomes(client, operator)
        with self.cluster.followers()[0].connect("proxy") as client:
            self.assertEqual(outcomes(client, self.leader), expected)

    def test_a_follower_counts_while_it_is_reachable(self):
        self.leader.ask("CONFIG", "SET", "min-replicas-to-write", 2, "min-replicas-max-lag", 1)
        wait_for(self.writes, "a write with two followers")
        follower = self.cluster.followers()[0]
        follower.signal(signal.SIGSTOP)
        wait_for(lambda: not self.writes(), "NOREPLICAS")
        self.assertIn(self.leader.info("replication")["min_slaves_good_slaves"], "01")
        self.leader.ask("CONFIG", "SET", "min-replicas-max-lag", 0)
        self.assertTrue(self.writes())
        follower.signal(signal.SIGCONT)
        self.leader.ask("CONFIG", "SET", "min-replicas-max-lag", 1000)
        self.assertTrue(self.writes())
        follower.kill()
        wait_for(lambda: not self.writes(), "NOREPLICAS")
        self.cluster.start()
        wait_for(self.writes, "a write with two followers")

    def test_a_retry_gets_the_first_reply(self):
        once = ("CLIENT", "ONCE", f"{int(time.time() * 1000)}-replicas")
        for count in (0, 5):
            self.leader.ask("CONFIG", "SET", "min-replicas-to-write", count)
            self.leader.ask(*once)
            self.assertEqual(self.leader.ask("INCR", "counter"), 1)
