"""With default settings, a script that finishes on Redis finishes here, and an endless one ends by itself."""

import resource
import unittest

from cluster import SANITIZED, Cluster, wait_for
from resp import command

# Moves the jobs that are due to a list, with all of them in one Lua table.
MOVE_DUE = """local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', ARGV[1])
redis.call('ZREMRANGEBYRANK', KEYS[1], 0, #due - 1)
for first = 1, #due, 100 do redis.call('RPUSH', KEYS[2], unpack(due, first, math.min(first + 99, #due))) end
return #due"""


class Limits(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1))
        self.client = self.enterContext(self.cluster.connect(timeout=500))

    def run_script(self, script, *words):
        return self.client.ask("EVAL", script, *(words or [0]))

    def assert_ends(self, loop, setting):
        reply = self.client.call("EVAL", "redis.call('SET', 'begun', 1) while true do " + loop + " end", 0)
        self.assertIn(setting, reply.value)
        self.assertEqual(self.client.ask("EXISTS", "begun"), 0)

    def test_a_large_backlog_moves_unless_the_operator_has_set_a_limit(self):
        self.run_script("for i = 1, 100000 do redis.call('ZADD', 'delayed', i, i .. ('x'):rep(1400) .. i) end")
        self.client.ask("CONFIG", "SET", "script-memory-max", "128mb")
        self.assertIn(b"script-memory-max", self.client.call("EVAL", MOVE_DUE, 2, "delayed", "ready", "inf").value)
        self.client.ask("CONFIG", "SET", "script-memory-max", -1)
        self.assertEqual(self.run_script(MOVE_DUE, 2, "delayed", "ready", "inf"), 100000)

    def test_garbage_does_not_count(self):
        self.client.ask("CONFIG", "SET", "script-memory-max", "8mb")
        churn = ("local kept = {} for i = 1, 40000 do kept[i] = {i} end "
                 "for i = 1, 100 do local text = ('x'):rep(500000) .. i end return #kept")
        for script in churn, f"return coroutine.wrap(function() {churn} end)()", "collectgarbage('stop') " + churn:
            self.assertEqual(self.run_script(script), 40000)

    def test_equal_long_strings_are_one_string_throughout_garbage_collection(self):
        script = f"""local pad, kept = ('x'):rep(100), {{['7{"x" * 100}'] = 7}}
        assert(kept[7 .. pad] == 7)
        for i = 1, 300000 do
          local n = math.random(3000)
          assert(kept[n .. pad] == kept[n] or n == 7)
          kept[n] = math.random(3) == 1 and n or nil
          kept[n .. pad] = kept[n]
        end
        for key, n in pairs(kept) do assert(key == n or key == n .. pad) end
        return 1"""
        self.assertEqual(self.run_script(script), 1)

    def test_the_steps_grow_with_the_calls(self):
        self.assertEqual(self.run_script("for i = 1, 3500000 do redis.call('INCR', 'n') end return 1"), 1)
        self.assert_ends("", b"script-steps-max")

    def test_an_endless_loop_of_long_commands_with_short_replies_ends(self):
        self.client.ask("SADD", "set", *range(20000))
        self.assert_ends("redis.call('SINTERCARD', 2, 'set', 'set')", b"script-steps-max")

    @unittest.skipIf(SANITIZED, "a sanitizer needs more memory")
    def test_an_endless_loop_does_not_fill_a_small_machine(self):
        node, = self.cluster.nodes
        resource.prlimit(node.pid, resource.RLIMIT_DATA, (700 << 20, 700 << 20))
        self.client.ask("SETRANGE", "sampled", 20 << 20, "x")  # this much growth makes the node measure its memory
        self.client.ask("DEL", "sampled")
        wait_for(lambda: int(self.client.info("raft")["raft_usable_memory_bytes"]) <= 700 << 20, "lower limit")
        for loop in ("redis.call('RPUSH', 'list', ('x'):rep(9000))", "redis.call('PUBLISH', 'c', ('x'):rep(9000))",
                     "redis.call('SETRANGE', redis.call('INCR', 'n'), 999999, 'x')",
                     "redis.call('HSET', redis.call('INCR', 'n'), 'f', 'v')",
                     "KEYS[#KEYS + 1] = #KEYS .. ('x'):rep(#KEYS)", "KEYS[1] = (KEYS[1] or 'x') .. (KEYS[1] or '')"):
            with self.subTest(loop):
                self.assert_ends(loop, b"script-memory-max")
        self.run_script("local value = ('x'):rep(1e6) for i = 1, 2000 do redis.call('SET', 'k', value) end")

    def test_loaded_scripts_count_in_used_memory(self):
        def own_memory():
            memory = self.client.info("memory")
            return int(memory["used_memory"]) - int(memory["mem_replication_backlog"]) - \
                int(memory["mem_clients_normal"])
        before = own_memory()
        self.client.send_raw(b"".join(command("SCRIPT", "LOAD", f"return {n} --" + "x" * 1000) for n in range(1000)))
        self.assertFalse(any([self.client.read().is_error for _ in range(1000)]))
        self.assertGreater(own_memory(), before + 1_000_000)
        self.client.ask("SCRIPT", "FLUSH")
        self.assertEqual(own_memory(), before)
