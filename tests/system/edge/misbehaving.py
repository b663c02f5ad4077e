"""Clients that behave as real ones do: input split at any byte, pipelines of any length, and every way to disconnect.

A script depends only on its seed. `play` sends it to one server. The expected replies are those that another server
gives to a well-behaved client (`expected_replies`).
"""

import fcntl
import random
import socket
import struct
import termios
import time
from typing import Iterator, NamedTuple

from cluster import SLOWDOWN
from resp import Connection, command

# The ways in which a client disconnects after sending its bytes.
READS = "reads all replies, then closes"
HALF_CLOSES = "shuts its side, then reads to the end"
NEVER_READS = "shuts its side and reads nothing"
CLOSES = "closes with the replies unread"
RESETS = "resets the connection"
ENDINGS = (READS, HALF_CLOSES, NEVER_READS, CLOSES, RESETS)
TOKEN = b"that was all"
CONTINUES, STAYS = "continues", "stays connected until it is closed"
TIMEOUT = 20.0 * SLOWDOWN


class Script(NamedTuple):
    protocol: int
    unix: bool
    commands: list[bytes]
    tail: bytes  # the start of a command that is never completed
    cuts: list[int]  # the offsets at which the stream is split into sends
    pings_first: bool  # sends PING first, and the rest once the reply has arrived, without reading it
    closes_early: bool  # disconnects without waiting for any reply
    ending: str
    read_backs: list[tuple[str, ...]]  # commands that read back the script's effects

    def __str__(self) -> str:
        way = "unix" if self.unix else "TCP"
        return (f"{way}, RESP{self.protocol}, {len(self.commands)} commands, {sum(map(len, self.commands))} bytes in "
                f"{len(self.cuts) + 1} pieces, {'pings first, ' if self.pings_first else ''}{self.ending}")


def _encode(rng: random.Random, *words: object) -> bytes:
    """Encodes a command in RESP as a library does, or inline as a person types it."""
    if rng.random() < 0.8 or any(len(str(word)) > 1000 or " " in str(word) for word in words):
        return command(*words)
    return " ".join(f'"{word}"' if rng.random() < 0.2 else str(word) for word in words).encode() + b"\r\n"


Step = list[tuple[object, ...]]


def _steps(rng: random.Random, name: str) -> Iterator[Step]:
    """Endlessly yields groups of related commands on the client's own keys."""
    text, number, things, fields = (f"{name}:{kind}" for kind in ("text", "number", "list", "hash"))
    while True:
        size = rng.choice((1, 10, 100, 100, 5000)) if rng.random() < 0.97 else rng.choice((70_000, 400_000))
        value = chr(97 + rng.randrange(26)) * size
        steps: list[Step] = [
            [("SET", text, value)], [("APPEND", text, value[:100])], [("GET", text)], [("STRLEN", text)],
            [("INCR", number)], [("INCR", number)], [("INCRBY", number, rng.randrange(100))], [("GET", number)],
            [("RPUSH", things, value[:50], size)], [("LPOP", things)], [("LRANGE", things, 0, -1)],
            [("RPUSH", things, size), ("BLPOP", things, 0)], [("HSET", fields, size, value)], [("HGET", fields, size)],
            [("PING",)], [("ECHO", value)], [("INCR", text)], [("NOSUCH", "command")], [("GET",)], [("SELECT", 0)],
            [("PUBLISH", name, value)], [("DEL", text)],
            [("MULTI",), ("INCR", number), ("RPUSH", things, size), ("EXEC",)],
            [("MULTI",), ("INCR", number), ("DISCARD",)],
            [("WATCH", number), ("MULTI",), ("INCR", number), ("EXEC",)],
            [("EVAL", "return redis.call('INCR', KEYS[1])", 1, number)],
        ]
        yield rng.choice(steps)


def script(rng: random.Random, name: str) -> Script:
    length = rng.choice((1, 2, 5, 20, 100)) if rng.random() < 0.97 else 3000
    commands: list[bytes] = []
    steps = _steps(rng, name)
    while len(commands) < length:
        commands += [_encode(rng, *words) for words in next(steps)]
    last = command("SET", f"{name}:text", "never")
    tail = last[:rng.randrange(len(last))] if rng.random() < 0.5 else b""
    size = sum(map(len, commands)) + len(tail)
    cuts = sorted(rng.sample(range(1, size), min(size - 1, rng.choice((0, 0, 1, 2, 8)))))
    read_backs = [("GET", f"{name}:text"), ("GET", f"{name}:number"), ("LRANGE", f"{name}:list", "0", "-1"),
                  ("HLEN", f"{name}:hash")]
    return Script(rng.choice((2, 2, 3)), rng.random() < 0.4, commands, tail, cuts, rng.random() < 0.5,
                  rng.random() < 0.7, rng.choice(ENDINGS), read_backs)


def connect(address: str | tuple[str, int]) -> socket.socket:
    made = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
    made.settimeout(TIMEOUT)
    made.connect(address)
    if not isinstance(address, str):
        made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return made


def read_until(connection: socket.socket, end: bytes) -> bytes:
    """Reads until the data ends with `end`, or until the stream ends."""
    got = bytearray()
    while not got.endswith(end) or not end:
        piece = connection.recv(1 << 20)
        if not piece:
            break
        got += piece
    return bytes(got)


def expected_replies(port: int, played: Script) -> bytes:
    """Sends the script as a well-behaved client, and returns all of the server's replies."""
    with Connection(port, timeout=TIMEOUT, protocol=played.protocol) as connection:
        connection.send_raw(b"".join(played.commands) + command("ECHO", TOKEN))
        end = b"$%d\r\n%b\r\n" % (len(TOKEN), TOKEN)
        return read_until(connection.socket, end)[:-len(end)]


def wait_until_sent(connection: socket.socket) -> None:
    """Waits until the peer's kernel has all data. Closing with unread replies causes a reset, which discards the
    rest."""
    if connection.family == socket.AF_UNIX:
        return
    deadline = time.monotonic() + TIMEOUT
    while struct.unpack("i", fcntl.ioctl(connection.fileno(), termios.TIOCOUTQ, b"\0" * 4))[0] > 0:
        if time.monotonic() > deadline:
            raise TimeoutError("the server does not read")
        time.sleep(0.0005)


def play(address: str | tuple[str, int], played: Script, expected: bytes) -> Iterator[str]:
    """Plays the script in steps, so that several scripts can be interleaved. Yields CONTINUES, STAYS or an error
    message."""
    connection = connect(address)
    try:
        if played.protocol == 3:
            connection.sendall(command("HELLO", 3) + command("ECHO", TOKEN))
            read_until(connection, TOKEN + b"\r\n")
        if played.pings_first:
            connection.sendall(b"PING\r\n")
            connection.recv(1, socket.MSG_PEEK)
            expected = b"+PONG\r\n" + expected
        yield CONTINUES
        stream = b"".join(played.commands) + played.tail
        for begin, end in zip([0, *played.cuts], [*played.cuts, len(stream)]):
            connection.sendall(stream[begin:end])
            yield CONTINUES
        if played.ending == READS:
            got = _read(connection, len(expected))
        elif played.ending in (HALF_CLOSES, NEVER_READS):
            connection.shutdown(socket.SHUT_WR)
            yield CONTINUES
            got = read_until(connection, b"") if played.ending == HALF_CLOSES else b""
        else:
            if not played.closes_early and expected:
                connection.recv(1, socket.MSG_PEEK)
            wait_until_sent(connection)
            if played.ending == RESETS:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            got = b""
        if played.ending in (READS, HALF_CLOSES) and got != expected:
            yield difference(got, expected)
        if played.ending == NEVER_READS:
            yield STAYS
    finally:
        connection.close()


def _read(connection: socket.socket, size: int) -> bytes:
    got = bytearray()
    while len(got) < size:
        piece = connection.recv(size - len(got))
        if not piece:
            break
        got += piece
    return bytes(got)


def difference(got: bytes, expected: bytes) -> str:
    at = next((i for i, (one, other) in enumerate(zip(got, expected)) if one != other), min(len(got), len(expected)))
    return (f"{len(got)} bytes instead of {len(expected)}, other ones from {at} on: {got[max(0, at - 20):at + 60]!r} "
            f"instead of {expected[max(0, at - 20):at + 60]!r}")
