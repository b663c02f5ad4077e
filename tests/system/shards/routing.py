"""A client that follows redirects between shards, and an operator's ways to move slots."""

import binascii
import itertools
import random
import signal
import time

from cluster import SLOWDOWN, wait_for
from resp import Closed, Connection, command, to_bytes
from shards.sharded import SLOTS, Sharded, ask, cluster_info, node_id

# After these errors a command has not run.
NOT_RUN = (b"CLUSTERDOWN", b"TRYAGAIN", b"LOADING")


class InDoubt(Exception):
    """The request may or may not have run."""


def slot_of(key):
    key = to_bytes(key)
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and closed else key, 0) % SLOTS


def transaction(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


def new_id():
    return f"{time.time_ns() // 1_000_000}-{random.getrandbits(64):x}"


def pipeline(connection, commands):
    connection.send_raw(b"".join(command(*words) for words in commands))
    return [connection.read() for _ in commands]


def redirect_in(replies):
    """Returns the port that the first -MOVED names, or None."""
    moved = (reply.value for reply in replies if reply.is_error and reply.value.startswith(b"MOVED"))
    return next((int(error.rsplit(b":", 1)[1]) for error in moved), None)


def jobs_of(node):
    return [dict(zip(job[::2], job[1::2])) for job in ask(node, "CLUSTER", "GETSLOTMIGRATIONS")]


class RoutingClient:
    """Sends requests to the shard of their first key. `cluster.nodes` may change meanwhile."""

    def __init__(self, cluster, timeout=20.0, greeting=()):
        self.cluster, self.timeout, self.greeting = cluster, timeout, greeting
        self.connections, self.ports = {}, {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for connection in self.connections.values():
            connection.close()

    def connection(self, port):
        if port not in self.connections:
            self.connections[port] = Connection(port, timeout=self.timeout)
            pipeline(self.connections[port], self.greeting)
        return self.connections[port]

    def forget(self, slot, port):
        self.ports.pop(slot, None)
        if port in self.connections:
            self.connections.pop(port).close()

    def run(self, key, commands, idempotent=False):
        """Returns the replies to a request, which is sent again until it has run. Raises InDoubt if its outcome is
        unknown, unless it is idempotent."""
        slot, deadline, outcome = slot_of(key), time.monotonic() + 60 * SLOWDOWN, None
        for attempt in itertools.count():
            if time.monotonic() > deadline:
                raise TimeoutError(f"{str(commands)[:300]} did not run: {outcome}")
            time.sleep(0.01 if attempt > 2 else 0)
            port, connection = self.ports.get(slot) or random.choice(self.cluster.nodes).port, None
            try:
                connection = self.connection(port)
                replies = pipeline(connection, commands)
            except (OSError, Closed) as error:
                outcome, in_doubt = error, connection is not None
            else:
                outcome = [reply.value for reply in replies if reply.is_error]
                self.ports[slot] = redirect_in(replies) or port
                if redirect_in(replies):
                    continue
                in_doubt = any(error.startswith(b"INDOUBT") for error in outcome)
                if not in_doubt and not any(error.startswith(NOT_RUN) for error in outcome):
                    return replies
            self.forget(slot, port)
            if in_doubt and not idempotent:
                raise InDoubt(outcome)

    def ask(self, *words, key=None, idempotent=False):
        """Returns the plain reply to one command, and raises on an error. The key defaults to the first argument."""
        return plain(self.run(words[1] if key is None else key, [words], idempotent)[0])

    def once(self, key, *commands):
        """Runs the commands exactly once, as a transaction with an idempotency key, and returns their replies."""
        return plain(self.run(key, transaction(("CLIENT", "ONCE", new_id()), *commands), True)[-1])[1:]


def plain(reply):
    if reply.is_error:
        raise RuntimeError(reply.value.decode(errors="replace"))
    return reply.plain()


class Movable(Sharded):
    """A sharded cluster in which a test moves single slots. A shard is identified by its position in `groups`."""

    numbers = itertools.count()

    def name(self, position):
        return node_id(next(node for node in self.groups[position] if node.alive))

    def slot_ranges(self, node):
        """Returns (first slot, last slot, position of the shard) for each range in the node's map."""
        positions = {node.port: position for position, group in enumerate(self.groups) for node in group}
        return [(first, last, positions[master[1]]) for first, last, master, *_ in ask(node, "CLUSTER", "SLOTS")]

    def slot_counts(self, node):
        counts = [0] * len(self.groups)
        for first, last, position in self.slot_ranges(node):
            counts[position] += last - first + 1
        return counts

    def position_of(self, key, node=None):
        slot, node = slot_of(key), node or next(node for node in self.nodes if node.alive)
        return next(position for first, last, position in self.slot_ranges(node) if first <= slot <= last)

    def new_key(self, position):
        """Returns an unused key that the shard serves."""
        return next(key for key in (b"key%d" % number for number in self.numbers) if self.position_of(key) == position)

    def move(self, key, position):
        """Moves the key's slot, and returns when all nodes know its new owner."""
        ask(self.groups[self.position_of(key)][0], "CLUSTER", "SETSLOT", slot_of(key), "NODE", self.name(position))
        for node in self.nodes:
            wait_for(lambda: self.position_of(key, node) == position, "news of the move", step=0.001)

    def wait_until_moved(self, timeout=60.0):
        wait_for(lambda: all(cluster_info(node)["cluster_slots_moving"] == "0" for node in self.nodes),
                 "end of the moves", timeout)
        self.wait_agreed()

    def add_lasting_proxy(self, port):
        """Opens a proxy port on a node that does not lead by choice, if the others have a `leader-priority` above 0.
        Returns the node."""
        leader = self.leader(self.groups[0])
        node = next(node for node in self.groups[0] if node is not leader)
        node.stop()
        node.command += ["--proxy-port", str(port), "--leader-priority", "0"]
        node.start()
        node.wait_ready(60)
        self.wait_agreed()
        return node

    def spare(self, node):
        """Makes sure that a node of the first shard does not lead, so that `fail_leader` does not kill it."""
        def is_follower():
            if self.leader(self.groups[0]) is not node:
                return True
            with random.choice([other for other in self.groups[0] if other is not node]).connect() as connection:
                connection.send("CLUSTER", "FAILOVER")
                connection.read()  # a node that has just started refuses
        wait_for(is_follower, "other leader", 60, 0.1)

    def fail_leader(self, group, number=signal.SIGKILL):
        """Kills or pauses the leader, and brings it back once another node leads."""
        leader = self.leader(group)
        leader.kill() if number == signal.SIGKILL else leader.signal(number)
        self.leader([node for node in group if node is not leader])
        leader.start() if number == signal.SIGKILL else leader.signal(signal.SIGCONT)
        leader.wait_ready(60)
