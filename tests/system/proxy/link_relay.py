"""A relay in front of a node's client port, which resets, stalls or slows the links of proxies."""

import contextlib
import socket
import struct
import threading
import time

from cluster import PEER_PORT_OFFSET, free_ports


class LinkRelay:
    """The node announces the relay's port in place of its own."""

    def __init__(self, node):
        self.target, (self.port,) = node.port, free_ports(1)
        node.command += ["--cluster-announce-port", str(self.port),
                         "--cluster-announce-bus-port", str(node.port + PEER_PORT_OFFSET)]
        self.listener = socket.create_server(("127.0.0.1", self.port))
        self.pairs, self.accepted = [], 0
        self.flowing = threading.Event()
        self.flowing.set()
        self.slow_bytes, self.bytes_per_second = 0, 1
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.reset()
        self.flowing.set()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                proxy, _ = self.listener.accept()
                try:
                    node = socket.create_connection(("127.0.0.1", self.target))
                except OSError:
                    proxy.close()
                    continue
                self.accepted += 1
                pair = {"proxy": proxy, "node": node, "ends_together": True}
                self.pairs.append(pair)
                for source, sink in (proxy, node), (node, proxy):
                    threading.Thread(target=self.forward, args=(source, sink, pair), daemon=True).start()

    def forward(self, source, sink, pair):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self.flowing.wait()
                if self.slow_bytes > 0:
                    self.slow_bytes -= len(data)
                    time.sleep(len(data) / self.bytes_per_second)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            if pair["ends_together"]:
                sink.shutdown(socket.SHUT_RDWR)

    def slow_down(self, bytes_per_second, seconds):
        self.bytes_per_second, self.slow_bytes = bytes_per_second, bytes_per_second * seconds

    def reset(self, sides=("proxy", "node")):
        """The side that is not named notices nothing."""
        for pair in list(self.pairs):
            pair["ends_together"] = False
            for side in sides:
                with contextlib.suppress(OSError):
                    pair[side].setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    pair[side].shutdown(socket.SHUT_RD)  # wakes the thread that reads
                pair[side].close()
