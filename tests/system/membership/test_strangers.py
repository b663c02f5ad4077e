"""Connections to the peer port that are not from a peer must not break links, use up memory or flood the server log."""

import contextlib
import socket
import struct
import threading
import unittest

from cluster import PEER_PORT_OFFSET, Cluster


def visit(port, said=b""):
    stranger = socket.create_connection(("127.0.0.1", port), timeout=10)
    stranger.sendall(said)
    return stranger


class Strangers(unittest.TestCase):
    def test_peers_come_in_past_a_crowd_that_says_nothing(self):
        with Cluster(3) as cluster:
            leader = cluster.wait_leader()
            before = len(leader.log.read_text().splitlines())
            over, crowd = threading.Event(), []

            def keep_coming():
                while not over.is_set():
                    crowd.append(visit(leader.port + PEER_PORT_OFFSET))
                    if len(crowd) > 500:
                        crowd.pop(0).close()

            visitors = threading.Thread(target=keep_coming)
            visitors.start()
            try:
                for node in cluster.followers():
                    node.kill()
                    node.start()
                    cluster.start()
            finally:
                over.set()
                visitors.join()
                for stranger in crowd:
                    stranger.close()
            self.assertIs(cluster.wait_leader(), leader)
            self.assertLess(len(leader.log.read_text().splitlines()) - before, 40)

    def test_who_does_not_greet_is_shown_the_door(self):
        """The node does not wait for the rest of a frame that is too long to be a handshake."""
        with Cluster(3) as cluster:
            port = cluster.wait_leader().port + PEER_PORT_OFFSET
            for said in (b"GET / HTTP/1.1\r\n\r\n", b"\0\0\0\0", struct.pack("<I", 1 << 20) + b"\1",
                         struct.pack("<I", 5) + b"\1abcd", struct.pack("<I", 3) + b"\5ab", b"\1"):
                with visit(port, said) as stranger, contextlib.suppress(ConnectionResetError):
                    while stranger.recv(4096):  # the node may send its handshake first
                        pass
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")


if __name__ == "__main__":
    unittest.main()
