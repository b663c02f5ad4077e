"""Commands over two shards, where they meet client-side caching and the commands for connections."""

import unittest

from cluster import wait_for
from resp import Connection
from shards.routing import Movable, pipeline, transaction
from shards.sharded import ask


class ClientFeatures(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Movable(2, proxy=True))
        self.keys = [self.cluster.new_key(position) for position in range(2)]
        self.client = self.proxied()

    def proxied(self):
        return self.enterContext(Connection(self.cluster.nodes[0].proxy_port, timeout=30))

    def assert_invalidated(self, options, commands, change):
        """The keys may be invalidated at once or at their change."""
        reader = self.proxied()
        reader.ask("HELLO", 3)
        reader.ask("CLIENT", "TRACKING", "ON", *options)
        for words in commands:
            reader.send(*words)
        replies, invalidated = 0, set()
        while invalidated != set(self.keys):
            message = reader.read()
            if message.kind == b">":
                invalidated.update(message.plain()[1])
                continue
            self.assertFalse(message.is_error, message)
            if (replies := replies + 1) == len(commands):
                pipeline(self.client, [change(key) for key in self.keys])

    def test_noloop_does_not_hide_the_changes_of_other_clients(self):
        script = ("EVAL_RO", "return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}", 2, *self.keys)
        for commands in transaction(*(("GET", key) for key in self.keys)), [script], [("MGET", *self.keys)]:
            with self.subTest(commands[0][0]):
                self.assert_invalidated(["NOLOOP"], commands, lambda key: ("INCR", key))

    def test_the_streams_of_a_blocking_read_are_tracked(self):
        def add(key):
            return "XADD", key, "*", "field", "value"
        pipeline(self.client, [add(key) for key in self.keys])
        self.assert_invalidated([], [("XREAD", "BLOCK", 0, "STREAMS", *self.keys, 0, 0)], add)

    def test_a_name_from_hello_needs_no_permission_on_other_shards(self):
        self.client.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+get")
        for protocols in (3,), (2,), (3, 2), (2, 3):
            client = self.proxied()
            client.ask("HELLO", protocols[0], "AUTH", "app", "secret", "SETNAME", "worker")
            for protocol in protocols:
                client.ask("HELLO", protocol)
                self.assertEqual([client.call("GET", key).raw for key in self.keys],
                                 [b"_\r\n" if protocol == 3 else b"$-1\r\n"] * 2)
        self.assertEqual(ask(self.cluster.nodes[1], "CLIENT", "LIST").count(b" name=worker "), 4)

    def test_the_id_of_a_main_port_client_means_nothing_on_another_shard(self):
        def connect(node):
            connection = self.enterContext(node.connect())
            return connection.ask("CLIENT", "ID"), connection
        ours, theirs = (dict(connect(node) for _ in range(100)) for node in self.cluster.nodes)
        shared = min(ours.keys() & theirs.keys())
        theirs[shared].send("BLPOP", self.keys[1], 0)
        wait_for(lambda: b"blocked_clients:1" in ask(self.cluster.nodes[1], "INFO", "clients"), "blocked client")
        self.assertEqual(self.client.ask("CLIENT", "UNBLOCK", shared), 0)
        self.assertEqual(self.client.ask("CLIENT", "KILL", "ID", shared), 1)
        self.client.ask("RPUSH", self.keys[1], "job")
        self.assertEqual(theirs[shared].read().plain(), [self.keys[1], b"job"])

    def test_a_blocked_command_sends_no_reply_that_was_switched_off(self):
        node, key = self.cluster.nodes[0], self.keys[0]
        for timeout in 0.05, 0:
            with node.connect() as connection:
                for words in ("CLIENT", "REPLY", "SKIP"), ("BLPOP", key, timeout), ("ECHO", "next"):
                    connection.send(*words)
                if timeout == 0:
                    wait_for(lambda: b"blocked_clients:1" in ask(node, "INFO", "clients"), "blocked client")
                    ask(node, "RPUSH", key, "job")
                self.assertEqual(connection.read().value, b"next")
