"""Across a leader change, the proxy port either keeps a connection's database, user and transaction or closes the
connection. No command runs in another database or as another user, and no transaction runs partly."""

import contextlib
import hashlib
import unittest

from cluster import Proxied, wait_for
from resp import Closed, Connection, command


class State(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Proxied(short_timeout=True))

    def setUp(self):
        self.cluster.start()
        self.node = self.cluster.followers()[-1]
        self.client = self.connect()
        self.client.ask("FLUSHALL")

    def connect(self):
        return self.enterContext(Connection(self.node.proxy_port, timeout=30))

    def test_a_database_that_a_transaction_selected(self):
        for words in ("MULTI",), ("SELECT", 3), ("SET", "k", "three"), ("EXEC",):
            self.client.ask(*words)
        self.cluster.hand_over()
        self.assertEqual(self.client.ask("GET", "k"), b"three")

    def test_a_script_that_has_not_written_is_still_known(self):
        def transfer():
            self.cluster.hand_over(next(node for node in self.cluster.followers() if node is not self.node))
        for number, change in enumerate((transfer, lambda: self.cluster.wait_leader().kill())):
            script = f"return {number}"
            self.assertEqual(self.client.ask("EVAL", script, 0), number)
            change()
            for words in ("MULTI",), ("INCR", "n"), ("EVALSHA", hashlib.sha1(script.encode()).hexdigest(), 0):
                self.client.ask(*words)
            self.assertEqual(self.client.ask("EXEC"), [number + 1, number])

    def test_a_subscriber_that_lags_gets_all_messages_or_is_closed(self):
        publisher, messages = self.connect(), []
        self.client.ask("SUBSCRIBE", "news")
        for number in range(250):
            publisher.ask("PUBLISH", "news", b"%03d" % number + bytes(100_000))
        self.cluster.wait_leader().kill()
        wait_for(lambda: publisher.ask("INCR", "n"), "next leader")
        publisher.ask("PUBLISH", "news", "250")
        with contextlib.suppress(Closed, ConnectionError):
            while messages[-1:] != [250]:
                messages.append(int(self.client.read().plain()[2][:3]))
        self.assertEqual(messages, list(range(len(messages))))

    def test_the_rest_of_an_aborted_transaction_does_not_run(self):
        self.client.ask("MULTI")
        self.assertTrue(self.client.call("INCR").is_error)
        self.cluster.hand_over()
        self.assertEqual(self.client.ask("INCR", "n"), b"QUEUED")
        self.assertIn(b"EXECABORT", self.client.call("EXEC").value)
        self.assertIsNone(self.client.ask("GET", "n"))

    def test_a_client_whose_password_is_removed_keeps_its_user(self):
        self.client.ask("ACL", "SETUSER", "reader", "reset", "on", ">old", "+get", "~*")
        self.client.ask("AUTH", "reader", "old")
        self.connect().ask("ACL", "SETUSER", "reader", "resetpass", ">new")
        self.cluster.hand_over()
        self.assertRegex(self.client.call("SET", "k", "v").value, b"^NOPERM User reader")
        self.assertIsNone(self.client.ask("GET", "k"))

    def test_a_refused_subscription_has_one_reply(self):
        self.client.ask("ACL", "SETUSER", "deaf", "reset", "on", "nopass", "+@all", "~*")
        self.client.ask("AUTH", "deaf", "")
        self.assertIn(b"NOPERM", self.client.call("SUBSCRIBE", "a", "b").value)
        self.assertEqual(self.client.ask("INCR", "n"), 1)
        self.cluster.hand_over()
        self.assertEqual(self.client.ask("GET", "n"), b"1")

    def test_an_error_from_a_script_is_not_a_redirect(self):
        script = "redis.call('INCR', KEYS[1]) return redis.error_reply('CLUSTERDOWN says the script')"
        for count in b"1", b"2":
            self.assertEqual(self.client.call("EVAL", script, 1, "n").value, b"CLUSTERDOWN says the script")
            self.assertEqual(self.client.ask("GET", "n"), count)
            self.cluster.hand_over()

    def test_the_request_size_limit_of_the_leader_applies(self):
        with self.cluster.connect() as leader:
            leader.ask("CONFIG", "SET", "client-query-buffer-limit", "1mb")
            try:
                self.client.send_raw(command("SET", "k", bytes(3 << 20))[:(1 << 20) + 1000])
                self.assertTrue(self.client.at_end())
            finally:
                leader.ask("CONFIG", "SET", "client-query-buffer-limit", "1gb")

    def test_a_transaction_that_begins_without_a_leader_stays_atomic(self):
        for node in self.cluster.nodes:
            if node is not self.node:
                node.kill()
        self.assertIn(b"CLUSTERDOWN", self.client.call("GET", "n").value)
        self.client.ask("MULTI")
        self.client.ask("INCR", "n")
        self.cluster.start()
        other = self.connect()
        wait_for(lambda: other.ask("CLIENT", "LIST").count(b" multi=1 ") == 1, "transaction at the leader")
        self.assertEqual(self.client.ask("INCR", "n"), b"QUEUED")
        self.assertEqual(self.client.ask("EXEC"), [1, 2])


if __name__ == "__main__":
    unittest.main()
