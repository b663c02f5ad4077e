"""Connections to the peer port that are not from a peer must not break links, use up memory or flood the server log."""

import contextlib
import socket
import struct
import threading
import unittest

from cluster import PEER_PORT_OFFSET, Cluster


def connect_and_send(port, data=b""):
    outsider = socket.create_connection(("127.0.0.1", port), timeout=10)
    outsider.sendall(data)
    return outsider


class UnauthenticatedConnections(unittest.TestCase):
    def test_peers_connect_despite_many_silent_connections(self):
        with Cluster(3) as cluster:
            leader = cluster.wait_leader()
            before = len(leader.log.read_text().splitlines())
            done, silent = threading.Event(), []

            def keep_connecting():
                while not done.is_set():
                    silent.append(connect_and_send(leader.port + PEER_PORT_OFFSET))
                    if len(silent) > 500:
                        silent.pop(0).close()

            flood = threading.Thread(target=keep_connecting)
            flood.start()
            try:
                for node in cluster.followers():
                    node.kill()
                    node.start()
                    cluster.start()
            finally:
                done.set()
                flood.join()
                for outsider in silent:
                    outsider.close()
            self.assertIs(cluster.wait_leader(), leader)
            self.assertLess(len(leader.log.read_text().splitlines()) - before, 40)

    def test_a_connection_without_a_valid_handshake_is_closed(self):
        """The node does not wait for the rest of a frame that is too long to be a handshake."""
        with Cluster(3) as cluster:
            port = cluster.wait_leader().port + PEER_PORT_OFFSET
            for data in (b"GET / HTTP/1.1\r\n\r\n", b"\0\0\0\0", struct.pack("<I", 1 << 20) + b"\1",
                         struct.pack("<I", 5) + b"\1abcd", struct.pack("<I", 3) + b"\5ab", b"\1"):
                with connect_and_send(port, data) as outsider, contextlib.suppress(ConnectionResetError):
                    while outsider.recv(4096):  # the node may send its handshake first
                        pass
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")


if __name__ == "__main__":
    unittest.main()
