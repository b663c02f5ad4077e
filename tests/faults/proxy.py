"""A TCP proxy in front of every node's peer port, so that links can be cut without privileges.

Members know each other by the proxies' ports only. Who dialled is told by the kernel: the process that owns the
connection's other end.
"""

import contextlib
import glob
import os
import socket
import struct
import threading

from cluster import PEER_PORT_OFFSET, Cluster, free_ports

NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST = 4, 20, 1


def inode_of(source, destination):
    """Of the socket between these ports of 127.0.0.1, by sock_diag(7); None if it is gone. /proc/net/tcp takes seconds
    to read after other tests' connections."""
    host, anything = socket.inet_aton("127.0.0.1"), b"\xff" * 8
    request = struct.pack("!BB2x4sHH16s16s4x8s", socket.AF_INET, socket.IPPROTO_TCP, anything, source, destination,
                          host, host, anything)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack("=IHH8x", 16 + len(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST) + request)
        kind, inode = struct.unpack_from("=4xH78xI", kernel.recv(4096))
    return inode if kind == SOCK_DIAG_BY_FAMILY else None


def owner_of(inode, pids):
    """Which of these processes has that socket."""
    for pid in pids:
        for descriptor in glob.glob(f"/proc/{pid}/fd/*"):
            with contextlib.suppress(OSError):
                if os.readlink(descriptor) == f"socket:[{inode}]":
                    return pid
    return None


class Proxy:
    """Listens on `port` for `target`. `blocked(pid)` decides whether bytes of that process pass."""

    def __init__(self, port, target, pids, blocked):
        self.target, self.pids, self.blocked = target, pids, blocked
        self.listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                client, address = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.carry, args=(client, address[1]), daemon=True).start()

    def carry(self, client, port):
        pid = owner_of(inode_of(port, client.getsockname()[1]), self.pids())
        try:
            server = socket.create_connection(("127.0.0.1", self.target))
        except OSError:
            client.close()
            return
        for source, sink in ((client, server), (server, client)):
            threading.Thread(target=self.pump, args=(source, sink, pid), daemon=True).start()

    def pump(self, source, sink, pid):
        try:
            while data := source.recv(1 << 16):
                if self.blocked(pid):
                    break
                sink.sendall(data)
        except OSError:
            pass
        for end in (source, sink):
            try:
                end.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def close(self):
        self.listener.close()


class CuttableCluster(Cluster):
    """A cluster whose nodes can be isolated: `isolate(node)`, `cut(node, other)`, `heal()`."""

    def __init__(self, size=3, options=()):
        super().__init__(size, options, short_timeout=True)
        fronts = free_ports(size)
        self.isolated, self.separated = None, ()
        self.proxies = []
        for i, node in enumerate(self.nodes):
            peer_port = node.port + PEER_PORT_OFFSET
            ports = [peer_port if other is node else front for other, front in zip(self.nodes, fronts)]
            node.command[node.command.index("--initial-cluster") + 1] = ",".join(
                f"{j + 1}=127.0.0.1:{other.port}@{ports[j]}" for j, other in enumerate(self.nodes))
            node.command += ["--cluster-announce-bus-port", str(fronts[i])]
            self.proxies.append(Proxy(fronts[i], peer_port, self.pids, self.blocker(node)))

    def pids(self):
        return [node.pid for node in self.nodes if node.alive]

    def blocker(self, target):
        def blocked(pid):
            if target in self.separated and any(node.pid == pid for node in self.separated):
                return True
            lonely = self.isolated
            return lonely is not None and (lonely is target or (lonely.alive and lonely.pid == pid))
        return blocked

    def isolate(self, node):
        self.isolated = node

    def cut(self, node, other):
        self.separated = (node, other)

    def heal(self):
        self.isolated, self.separated = None, ()

    def __exit__(self, *error):
        super().__exit__(*error)
        for proxy in self.proxies:
            proxy.close()
