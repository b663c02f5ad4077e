"""Compares the fields of CLIENT LIST that show a client's current state with those of redis-server."""

import unittest

from beside_redis import BesideRedis
from cluster import wait_for
from resp import Connection


class ClientList(BesideRedis):
    def test_unread_messages_count_in_omem(self):
        """More is published than the socket buffers hold, so most messages stay in the server."""
        for port in (self.oracle.port, self.port):
            with self.subTest(port), Connection(port) as publisher, Connection(port) as subscriber:
                def field(name):
                    line = publisher.ask("CLIENT", "LIST", "ID", client).decode()
                    return int(dict(word.split("=", 1) for word in line.split())[name])

                client = subscriber.ask("CLIENT", "ID")
                subscriber.ask("SUBSCRIBE", "news")
                self.assertEqual((field("oll"), field("omem")), (0, 0))
                for _ in range(200):
                    publisher.ask("PUBLISH", "news", "x" * 100_000)
                self.assertGreater(field("omem"), 10_000_000)
                self.assertGreater(field("oll"), 0)
                for _ in range(200):
                    self.assertEqual(len(subscriber.read().value[2].value), 100_000)
                wait_for(lambda: field("omem") == 0, "empty output")


if __name__ == "__main__":
    unittest.main()
