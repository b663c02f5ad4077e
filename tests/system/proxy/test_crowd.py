"""Many clients read through a proxy port at once. Each must get its own replies, subject to its own permissions."""

import signal
import unittest

from cluster import Proxied
from resp import Connection, command

CROWD = 48


class Crowd(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Proxied(short_timeout=True))
        self.node = self.cluster.followers()[0]
        self.clients = [self.connect() for _ in range(CROWD)]

    def connect(self):
        return self.enterContext(Connection(self.node.proxy_port, timeout=30))

    def at_once(self, requests):
        """Sends `requests`, pairs of (client, words), so that the proxy sees all of them in one event loop iteration.
        Returns the replies."""
        self.node.signal(signal.SIGSTOP)
        try:
            for client, words in requests:
                client.send_raw(command(*words))
        finally:
            self.node.signal(signal.SIGCONT)
        return [client.read() for client, _ in requests]

    def repeat(self, read):
        for _ in range(10):
            read()

    def test_each_client_keeps_its_database_and_protocol(self):
        for number, client in enumerate(self.clients):
            client.ask("SELECT", number % 2)
            client.ask("HELLO", 2 if number % 3 else 3)
            client.ask("SET", number // 2, number)

        def read():
            replies = self.at_once([(client, ["GET", number // 2]) for number, client in enumerate(self.clients)])
            self.assertEqual([int(reply.value) for reply in replies], list(range(CROWD)))
            for number, reply in enumerate(self.at_once([(client, ["GET", "none"]) for client in self.clients])):
                self.assertEqual(reply.raw, b"$-1\r\n" if number % 3 else b"_\r\n")
        self.repeat(read)
        self.cluster.wait_leader().kill()
        self.repeat(read)

    def test_no_client_gets_the_permissions_of_another(self):
        admin, ada = self.clients[0], self.clients[-1]
        admin.ask("SET", "secret", "gold")
        admin.ask("ACL", "SETUSER", "ada", "on", ">word", "+@all", "~ada:*")
        ada.ask("AUTH", "ada", "word")

        def read(strangers=()):
            ada.ask("GET", "ada:1")
            replies = self.at_once([(client, ["GET", "secret"]) for client in [*self.clients, *strangers]])
            self.assertEqual([reply.value[:6] for reply in replies],
                             [b"gold"] * (CROWD - 1) + [b"NOPERM"] + [b"NOAUTH"] * len(strangers))
        self.repeat(read)
        admin.ask("CONFIG", "SET", "requirepass", "new")
        stranger = self.connect()
        for _ in range(20):
            read([stranger])

    def test_a_long_reply_or_a_disconnect_affects_no_other_client(self):
        values = {"short": b"v", "long": b"x" * 100_000}
        for key, value in values.items():
            self.clients[0].ask("SET", key, value)

        def read(keys=("short",) * CROWD):
            with self.connect() as leaving:
                leaving.ask("GET", "short")
                leaving.send("STRLEN", "long")
            replies = self.at_once([(client, ["GET", key]) for client, key in zip(self.clients, keys)])
            self.assertEqual([reply.value for reply in replies], [values[key] for key in keys])
        self.repeat(read)
        read(["short", "long", "short"] * (CROWD // 3))
        self.repeat(read)


if __name__ == "__main__":
    unittest.main()
