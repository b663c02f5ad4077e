"""Scripts that crash a plain Lua 5.1.5 get an error from real nodes (docs/internals/lua-safety.md)."""

import unittest

from cluster import Cluster, wait_for

CRASHES = {
    "return unpack({}, 0, 2147483647)": b"too many results to unpack",
    "error(setmetatable({}, {__index = function(t) error(t) end}))": b"its error object cannot be read",
    "load(math.random)": b"budget of steps",
}
DEEP = {
    "local t = {} t[1] = t return t": b"reached lua stack limit",
    "cjson.encode_max_depth(1e9) local t = {} t[1] = t return cjson.encode(t)": b"excessive nesting",
    "cjson.decode_max_depth(1e9) return cjson.decode(('['):rep(1e5))": b"too many nested",
    "return cmsgpack.unpack(('\\129'):rep(1e5))": b"stack overflow",
}
LIBRARY = """#!lua name=spin
redis.register_function{function_name='spin', callback=function() while true do end end, flags={'no-writes'}}"""


class ScriptSafety(unittest.TestCase):
    def test_logged_scripts_fail_on_every_node_and_at_every_start(self):
        with Cluster(options=["--script-steps-max", "1000000"], short_timeout=True) as cluster:
            for script, error in CRASHES.items():
                with cluster.connect() as connection:
                    self.assertIn(error, connection.call("EVAL", "redis.call('INCR', 'runs') " + script, "0").value)
            digest = cluster.wait_equal()
            for node in cluster.nodes:
                node.kill()
            cluster.start()
            self.assertEqual(cluster.wait_equal(), digest)
            with cluster.connect() as connection:
                self.assertEqual(int(connection.ask("GET", "runs")), len(CRASHES) - 1)  # the last one is undone

    def test_deep_scripts_with_a_small_stack_limit(self):
        cluster = Cluster(1)
        cluster.nodes[0].command[:0] = ["prlimit", "--stack=524288:"]
        with cluster:
            for script, error in DEEP.items():
                # The first reply is nested too deeply for our reader, so its bytes are searched.
                with cluster.connect() as connection:
                    connection.send("EVAL", "redis.call('INCR', 'runs') " + script, "0")
                    received = b""
                    while error not in received:
                        piece = connection.socket.recv(65536)
                        self.assertTrue(piece, script)
                        received += piece

    def test_a_follower_keeps_its_state_until_its_script_has_ended(self):
        with Cluster(options=["--script-steps-max", "100000000000", "--busy-reply-threshold", "10"]) as cluster:
            follower = cluster.followers()[0]
            with cluster.connect() as leader, follower.connect() as caller, follower.connect() as other:
                leader.ask("FUNCTION", "LOAD", LIBRARY)
                cluster.wait_equal()
                caller.ask("READONLY")
                caller.send("FCALL_RO", "spin", "0")
                wait_for(lambda: other.call("PING").is_error, "BUSY")
                leader.ask("FUNCTION", "FLUSH")
                leader.ask("FLUSHALL")
                leader.ask("SET", "k", "v")
                self.assertEqual(other.ask("FUNCTION", "KILL"), b"OK")
                self.assertIn(b"script: spin, on @user_function", caller.read().value)
                cluster.wait_equal()
                self.assertEqual(caller.call("FCALL_RO", "spin", "0").value, b"ERR Function not found")
