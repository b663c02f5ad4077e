"""Clusters whose nodes each have a configuration file that a test edits between starts."""

import socket
from pathlib import Path

from cluster import LONG_ELECTION_TIMEOUT, PEER_PORT_OFFSET, SERVER, Cluster, Process, free_ports, wait_for
from resp import Closed, Connection


class UnixConnection(Connection):
    def __init__(self, path, timeout=60.0):
        self.port = path
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(timeout)
        self.socket.connect(str(path))
        self.file = self.socket.makefile("rb", 1 << 16)


class Node(Process):
    """`fixed` are the lines that tests do not change. Connections log in with the first of `logins` that works."""

    def __init__(self, directory, port, fixed, logins, server):
        self.file = Path(f"{directory}.conf")
        super().__init__(directory, port, [server, self.file])
        self.fixed = [f"port {port}", "bind 127.0.0.1", f"dir {directory}", "enable-debug-command yes",
                      "log-segment-size 2mb", "disk-reserve 0", " ".join(LONG_ELECTION_TIMEOUT)[2:], *fixed]
        self.logins, self.log_begin = logins, 0
        self.proxy_port = free_ports(1)[0]
        self.write()

    def write(self, *lines):
        listeners = ["unixsocket main.sock", f"proxy-port {self.proxy_port}",
                     f"proxy-unixsocket {self.directory}/proxy.sock"]
        is_current = self.command[0] == str(SERVER)  # older releases lack some of these directives
        self.file.write_text("".join(f"{line}\n" for line in [*self.fixed, *listeners * is_current, *lines]))

    def start(self):
        self.log_begin = self.log.stat().st_size if self.log.exists() else 0
        super().start()

    def new_log(self):
        """The log of the present process."""
        return self.log.read_bytes()[self.log_begin:].decode(errors="replace")

    def wait_log(self, text):
        wait_for(lambda: text in self.new_log(), f"'{text}' in the log of port {self.port}")

    def open(self, kind="main", timeout=60.0):
        """A connection that has not logged in."""
        if kind in ("main", "proxy"):
            return Connection(self.port if kind == "main" else self.proxy_port, timeout=timeout)
        return UnixConnection(self.directory / {"unix": "main.sock", "proxy unix": "proxy.sock"}[kind], timeout)

    def connect(self, kind="main", timeout=60.0):
        connection = self.open(kind, timeout)
        if self.logins and connection.call("PING").value.startswith(b"NOAUTH"):
            any(not connection.call("AUTH", *login).is_error for login in self.logins)
        return connection

    def ask(self, *words):
        with self.connect() as connection:
            return connection.ask(*words)

    def value(self, directive):
        return self.ask("CONFIG", "GET", directive)[1].decode()

    def admits(self, *login, kind="main"):
        """Whether a client with this login, or with none, may run commands."""
        with self.open(kind) as connection:
            return not connection.call(*(("AUTH", *login) if login else ("PING",))).is_error

    def unauthenticated_replies(self, kind):
        """The replies to a write and a read without a login; none while nothing listens."""
        try:
            with self.open(kind) as connection:
                return [connection.call(*words) for words in (("SET", "stranger", "1"), ("GET", "stranger"))]
        except (OSError, Closed):
            return []


class Configured(Cluster):
    """All nodes begin with `lines`. `logins` are the AUTH arguments that the test may need at some time."""

    def __init__(self, size=1, lines=(), logins=(), server=SERVER):
        super().__init__(0)
        self.logins = logins
        ports = free_ports(size)
        members = ",".join(f"{i + 1}=127.0.0.1:{port}@{port + PEER_PORT_OFFSET}" for i, port in enumerate(ports))
        for i, port in enumerate(ports):
            self.add_node(port, [f"node-id {i + 1}", f"initial-cluster {members}"] * (size > 1), lines, server)

    def add_node(self, port, fixed, lines, server=SERVER):
        node = Node(self.directory / f"port{port}", port, fixed, self.logins, server)
        node.write(*lines)
        self.nodes.append(node)
        return node

    def joining_node(self, *lines):
        """A node that is not started yet."""
        return self.add_node(free_ports(1)[0], [f"join 127.0.0.1:{self.nodes[0].port}"], lines)

    def restart(self, node, *lines, server=None):
        """Returns when the node serves again with these lines in its file."""
        node.stop()
        node.command[0] = str(server or node.command[0])
        node.write(*lines)
        self.start()

    def restart_all(self, *lines):
        for node in [*self.followers(), self.wait_leader()]:
            self.restart(node, *lines)

    def wait_value(self, directive, value):
        wait_for(lambda: {node.value(directive) for node in self.nodes} == {value}, f"{directive} {value} everywhere")
