"""Generates scripts for two connections from the commands that have connection state or that block.

A script is generated while a redis-server runs it, so the generator needs no model of Redis: it asks that server
whether the client is blocked or in a transaction, and records what each connection receives after each step.
"""

import re
import select
import socket
from typing import NamedTuple

from cluster import wait_for
from resp import Closed, command

CLIENT, OTHER = 0, 1
USER = ("ACL", "SETUSER", "ada", "on", ">secret", "+@all", "-client|reply", "~*", "&*")

# "@" stands for a prefix that is unique to a run, and "{id}" for the id of CLIENT.
STATEFUL = [
    "AUTH ada secret", "AUTH ada wrong", "AUTH default any", "HELLO 3", "HELLO 2", "HELLO 4", "HELLO 3 SETNAME hi",
    "HELLO 3 AUTH ada secret", "SELECT 1", "SELECT 0", "SELECT 99", "RESET", "CLIENT SETNAME one", "CLIENT SETNAME \1",
    "CLIENT GETNAME", "CLIENT ID", "CLIENT NO-EVICT on", "CLIENT REPLY OFF", "CLIENT REPLY SKIP", "CLIENT REPLY ON",
    "CLIENT REPLY never", "CLIENT TRACKING on", "CLIENT TRACKING off", "CLIENT TRACKING on OPTIN",
    "CLIENT TRACKING on OPTOUT NOLOOP", "CLIENT TRACKING on BCAST PREFIX @t", "CLIENT TRACKING on BCAST PREFIX @u",
    "CLIENT CACHING yes", "CLIENT CACHING no", "CLIENT GETREDIR", "CLIENT TRACKINGINFO", "MULTI", "EXEC", "EXEC now",
    "DISCARD", "WATCH @w", "UNWATCH", "SUBSCRIBE @a", "SUBSCRIBE @a @b", "UNSUBSCRIBE @a", "UNSUBSCRIBE @a @b",
    "PSUBSCRIBE @[ab]", "PUNSUBSCRIBE", "SSUBSCRIBE @c", "SUNSUBSCRIBE", "REPLCONF listening-port 1", "REPLCONF ack 0"]
PLAIN = ["INCR @n", "INCR @n", "GET @n", "GET @tracked", "INCR", "NOSUCH command", "PING", "ECHO hello",
         "EVAL return(redis.call('INCR',KEYS[1])) 1 @n"]
# Each blocking command, where "{s}" and "{ms}" are its timeout, and a command that unblocks it.
BLOCKING = {
    "BLPOP @l {s}": "RPUSH @l x", "BRPOP @l {s}": "RPUSH @l x", "BLMPOP {s} 1 @l LEFT": "RPUSH @l x",
    "BLMOVE @l @m LEFT LEFT {s}": "RPUSH @l x", "BRPOPLPUSH @l @m {s}": "RPUSH @l x",
    "BZPOPMIN @z {s}": "ZADD @z 1 x", "BZPOPMAX @z {s}": "ZADD @z 1 x", "BZMPOP {s} 1 @z MIN": "ZADD @z 1 x",
    "XREAD BLOCK {ms} STREAMS @x $": "XADD @x 1-* f v",
    "XREADGROUP GROUP g c BLOCK {ms} STREAMS @g >": "XADD @g 1-* f v", "WAIT 5 {ms}": None}
OF_OTHER = ["PUBLISH @a message", "SPUBLISH @c message", "PUBSUB NUMSUB @a @b", "SET @w changed", "INCR @tracked",
            "INCR @n"]
# Sequences that random choice would rarely find.
PHRASES = [["MULTI", "SUBSCRIBE @a @b", "INCR @n", "EXEC"], ["MULTI", "SELECT 99", "CLIENT SETNAME one", "EXEC"],
           ["WATCH @w", "MULTI", "MULTI", "INCR @n", "EXEC"], ["CLIENT REPLY OFF", "INCR @n", "INCR @n"],
           ["CLIENT REPLY SKIP", "INCR @n"], ["AUTH ada secret", "CLIENT REPLY OFF", "INCR @n"],
           ["HELLO 3", "CLIENT TRACKING on OPTIN", "CLIENT CACHING yes", "GET @tracked"],
           ["HELLO 3", "CLIENT TRACKING on BCAST PREFIX @t", "CLIENT TRACKING on BCAST PREFIX @u"],
           ["GET @n", "INCR @n", "GET @n", "MULTI", "INCR @n", "EXEC"]]
OPENING = ["XGROUP CREATE @g g $ MKSTREAM"]
# These steps make the state visible. No change of leader is placed among them.
ENDING = [(CLIENT, "CLIENT REPLY ON"), (CLIENT, "EXEC"), (OTHER, "PUBLISH @a last"), (OTHER, "SPUBLISH @c last"),
          (OTHER, "INCR @tracked"), (CLIENT, "ACL WHOAMI"), (CLIENT, "CLIENT GETNAME"), (CLIENT, "CLIENT ID"),
          (CLIENT, "CLIENT TRACKINGINFO"), (CLIENT, "INCR @n"), (OTHER, "INCR @n"), (CLIENT, "RESET"), (CLIENT, "QUIT")]
# Redis's own quirks, which a node does not have either without a proxy: these act at once or break EXEC's reply.
NOT_IN_TRANSACTIONS = ("AUTH ada", "HELLO", "WAIT", "CLIENT CACHING", "CLIENT TRACKING")


class Step(NamedTuple):
    actor: int
    text: str
    received: tuple  # for each connection the tokens that arrive after this step
    blocks: bool  # CLIENT stays blocked until the next step


class Tokens:
    """A connection that is read as a flat list of lines and bulk strings, since under CLIENT REPLY and with SUBSCRIBE
    in a transaction the reply to EXEC is not well-formed. Invalidations are counted apart: a flush may replace them."""

    INVALIDATION = re.compile(rb">2\r\n\$10\r\ninvalidate\r\n(_|\*1\r\n\$\d+\r\n.*)\r\n")

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), 60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer, self.invalidations, self.flushes = b"", 0, 0
        self.socket.sendall(command("CLIENT", "ID"))
        self.id = int(self.read()[1:])

    def receive(self):
        data = self.socket.recv(1 << 16)
        if not data:
            raise Closed()
        self.buffer += data

    def take(self):
        """The next token if it has arrived whole, or None."""
        while found := self.INVALIDATION.match(self.buffer):
            self.buffer = self.buffer[found.end():]
            self.flushes += found[1] == b"_"
            self.invalidations += found[1] != b"_"
        line, end, rest = self.buffer.partition(b"\r\n")
        if not end or line == b">2":  # no other push has two elements
            return None
        if line.startswith(b"$") and line != b"$-1":
            size = int(line[1:])
            if len(rest) < size + 2:
                return None
            line, rest = b"$" + rest[:size], rest[size + 2:]
        self.buffer = rest
        if line == b"$modules":
            self.skip_value()  # HELLO lists the built-in modules, which the oracle does not have
        return line

    def read(self):
        while (token := self.take()) is None:
            self.receive()
        return token

    def skip_value(self):
        token = self.read()
        for _ in range({b"*": 1, b"%": 2}[token[:1]] * int(token[1:]) if token[:1] in b"*%" else 0):
            self.skip_value()

    def receive_all(self):
        """Receives what has arrived. Returns False if the connection is closed."""
        poll = select.poll()
        poll.register(self.socket, select.POLLIN)
        try:
            while poll.poll(0):
                self.receive()
        except (Closed, ConnectionError):
            return False
        return True

    def drain(self):
        self.receive_all()
        return list(iter(self.take, None))


def encode(text, prefix, connections):
    text = text.replace("@", prefix).format(id=connections[CLIENT].id)
    return command(*text.split(" "))


class Script:
    """`steps`, of which the first `length` were generated; `prefix` and `connections` are those of the oracle's run."""

    def __init__(self, random, oracle, prefix, length):
        self.random, self.oracle, self.prefix, self.steps = random, oracle, prefix, []
        self.connections = [Tokens(oracle.port), Tokens(oracle.port)]
        self.in_step = True  # the last step of CLIENT is known to have run
        for text in OPENING:
            self.add(OTHER, text)
        while len(self.steps) < length:
            self.generate()
        self.length = len(self.steps)
        for actor, text in ENDING:
            self.add(actor, text)
        for connection in self.connections:
            connection.socket.close()

    def flags(self):
        found = re.search(rb" flags=(\w+)", self.oracle.ask("CLIENT", "LIST", "ID", self.connections[CLIENT].id))
        return found[1] if found else b""

    def generate(self):
        kind = self.random.choices(("stateful", "plain", "phrase", "blocking", "other"), (8, 4, 3, 2, 3))[0]
        if kind == "other":
            self.add(OTHER, self.random.choice(OF_OTHER))
        elif kind == "blocking":
            self.block(*self.random.choice(list(BLOCKING.items())))
        elif kind == "phrase":
            for text in self.random.choice(PHRASES):
                self.add(CLIENT, text)
        else:
            self.add(CLIENT, self.random.choice(STATEFUL if kind == "stateful" else PLAIN))

    def block(self, text, unblocks):
        end = self.random.choice((unblocks, unblocks, "CLIENT UNBLOCK {id} ERROR", None)) if unblocks else None
        if end is None:
            return self.add(CLIENT, text.format(s="0.02", ms="20"), times_out=True)
        self.add(CLIENT, text.format(s="0", ms="0"))
        if self.steps[-1].blocks:
            self.add(OTHER, end)
        if b"b" in self.flags():  # the two connections are in different databases
            self.add(OTHER, "CLIENT UNBLOCK {id}")

    def add(self, actor, text, times_out=False):
        if actor == OTHER and not self.in_step:  # a client cannot order a command after one that gets no reply
            return
        if text.startswith(NOT_IN_TRANSACTIONS) and b"x" in self.flags():
            return
        self.connections[actor].socket.sendall(encode(text, self.prefix, self.connections))
        self.oracle.ask("PING")  # Redis has one thread: by the reply to the next command it has done all the rest
        if times_out:
            wait_for(lambda: b"b" not in self.flags(), "timeout", step=0.005)
        blocks = b"b" in self.flags()
        self.oracle.ask("PING")
        received = tuple(connection.drain() for connection in self.connections)
        was_blocked = bool(self.steps) and self.steps[-1].blocks
        if actor == CLIENT or was_blocked:
            self.in_step = blocks or bool(received[CLIENT])
        self.steps.append(Step(actor, text, received, blocks))
