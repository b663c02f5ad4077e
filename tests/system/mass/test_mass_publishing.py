"""Tests many subscribers on a follower, with messages published on the leader faster than they can be delivered."""

import socket
import unittest
from contextlib import ExitStack

from cluster import Cluster
from resp import command

SUBSCRIBERS, MESSAGES = 300, 3000


def receive(client, size):
    parts = []
    while size > 0 and (part := client.recv(size)):
        parts.append(part)
        size -= len(part)
    return b"".join(parts)


class MassPublishing(unittest.TestCase):
    def test_every_subscriber_gets_all_messages_in_order(self):
        with Cluster(short_timeout=True) as cluster, ExitStack() as stack:
            before = cluster.term_and_leader()
            address = ("127.0.0.1", cluster.followers()[0].port)
            crowd = [stack.enter_context(socket.create_connection(address, timeout=60)) for _ in range(SUBSCRIBERS)]
            confirmed = b"*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n"
            for client in crowd:
                client.sendall(command("SUBSCRIBE", "news"))
                self.assertEqual(receive(client, len(confirmed)), confirmed)
            publisher = stack.enter_context(cluster.connect())
            publisher.send_raw(b"".join(command("PUBLISH", "news", number) for number in range(MESSAGES)))
            expected = b"".join(command("message", "news", number) for number in range(MESSAGES))
            for client in crowd:
                self.assertEqual(receive(client, len(expected)), expected)
            self.assertEqual(cluster.term_and_leader(), before)
