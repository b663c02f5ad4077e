#!/usr/bin/python3
"""Has a released server write the log tails that test_tails.py replays, and stores them next to that server.

    REDRAFT_BUILD=$PWD/build/release tests/system/released/freeze_tails.py COMMIT

It needs root, redraft-server and redraft-generate. The seed decides the requests. The clocks and random numbers in the
entries differ from run to run.
"""

import argparse
import contextlib
import io
import lzma
import random
import shutil
import signal
import sys
import tarfile
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / folder) for folder in ("redis-compat", "tests", "tests/system")]

from cluster import Cluster, Process, free_ports, wait_for  # noqa: E402
from released.content import differences  # noqa: E402
from released.tail_scripts import STORE, ScriptTail, table_of  # noqa: E402
from released.tails import DAY_MS, EXPECTED, archive_of, data_of, replaying  # noqa: E402
from released.test_released import RELEASES, setUpModule, unpack_server  # noqa: E402
from resp import Connection, command  # noqa: E402
from shards.routing import Movable, new_id, pipeline, slot_of, transaction  # noqa: E402
from shards.sharded import ask, call, cluster_info  # noqa: E402

SMALL_FILES = ("--log-segment-size", "4mb")
DISTANT_MS = 100_000 * DAY_MS  # in the year 2243
MEGABYTE = 1 << 20


def require(condition: object, what: str) -> None:
    if not condition:
        sys.exit(f"Nothing was stored, because this does not hold: {what}")


def run_alone(node: Process, *others: Process) -> None:
    """Pauses the other nodes, and lets this one handle the messages that it has got."""
    for other in others:
        other.signal(signal.SIGSTOP)
    node.signal(signal.SIGCONT)
    time.sleep(0.1)  # well below the second after which an attempt starts again


class Freezer:
    """Each public method writes the tail of its name into `folder`."""

    def __init__(self, release: str, seed: int, scratch: Path):
        _, self.level = RELEASES[release]
        self.seed, self.rng, self.scratch = seed, random.Random(seed), scratch
        self.server, self.folder = unpack_server(release, scratch), scratch / "tails"

    def _keep(self, name: str, nodes: list[Process]) -> Path:
        """Kills the nodes, and copies their directories without the files that only reserve disk space."""
        for node in nodes:
            node.kill()
            copy = shutil.copytree(node.directory, self.folder / name / str(node.port),
                                   ignore=shutil.ignore_patterns("reserve", "*.wal.new"))
            require(not list(copy.rglob("*.rsnap")), "the node has taken no snapshot")
        return self.folder / name

    @contextlib.contextmanager
    def _one_node(self, name: str, *options: object) -> Iterator[Cluster]:
        with Cluster(1, (*SMALL_FILES, *options), server=self.server) as cluster:
            yield cluster
            data = data_of(cluster.nodes)
            tail = self._keep(name, cluster.nodes)
        with replaying(tail, self.server, self.scratch) as nodes:
            found = differences(data, data_of(nodes))
        require(not found, "the release replays its own log alike:\n" + "\n".join(found[:20]))
        (tail / EXPECTED).write_text(repr(data))

    def scripts(self) -> None:
        with Cluster(1) as today, today.connect() as connection:
            todays_table = table_of(connection)
        with self._one_node("scripts") as cluster, cluster.connect() as connection:
            missing = ScriptTail(connection, self.level, self.seed).write(todays_table)
            require(not missing, f"each data command succeeds in a script, also {missing}")

    def memory(self) -> None:
        """Writes of all kinds meet `maxmemory`, under policies that evict and under one that refuses."""
        grow = STORE + ("local replies = {} for i = 1, ARGV[2] do replies[i] = redis.pcall('set', ARGV[1] .. ':' .. i, "
                        "string.rep('x', ARGV[3]), unpack(ARGV, 4)) end store(table.concat(ARGV, ' '), replies)")
        with self._one_node("memory") as cluster, cluster.connect() as connection:
            connection.ask("CONFIG", "SET", "maxmemory", int(connection.info("memory")["used_memory"]) + 2 * MEGABYTE)
            refused = 0
            for policy in ("allkeys-lru", "volatile-lfu", "volatile-ttl", "noeviction"):
                connection.ask("CONFIG", "SET", "maxmemory-policy", policy)
                for number in range(60):
                    key, size = f"{policy}:{number}", self.rng.choice((100, 5000, 50_000))
                    ttl = ("PXAT", DISTANT_MS + number * DAY_MS)
                    replies = pipeline(connection, [
                        ("SET", key, "x" * size, *ttl),
                        ("EVAL", grow, 0, key, self.rng.choice((1, 3, 40)), size, *ttl),
                        *transaction(("SETRANGE", key, 2 * size, "y"), ("COPY", key, key + ":copy"),
                                     ("INCR", "transactions")),
                        ("UNLINK", f"{policy}:{self.rng.randrange(60)}")])
                    refused += sum(reply.is_error and b"OOM" in reply.value for reply in replies)
            require(refused and int(connection.info("stats")["evicted_keys"]), "writes are refused and keys evicted")
            # A server that replays the tail must have no reason to evict more.
            connection.ask("CONFIG", "SET", "maxmemory", 256 * MEGABYTE)
            # The lengths say as much as the values, and keep the file of expected data small.
            connection.ask("EVAL", "for _, key in ipairs(ARGV) do "
                           "redis.call('set', key, redis.call('strlen', key), 'keepttl') end", 0,
                           *connection.ask("KEYS", "*:*"))

    def ids(self) -> None:
        """A retry in the pipeline of its first try is logged too, so the state machine has to recognize it."""
        with self._one_node("ids") as cluster:
            ids = [new_id() for _ in range(60)]
            for used in (ids[:40], ids[20:]):
                with cluster.connect() as connection:
                    for number, once in enumerate(("CLIENT", "ONCE", name) for name in used):
                        request = self.rng.choice((
                            [once, ("INCR", "count")], [once, ("RPUSH", "list", number)],
                            [once, ("EVAL", STORE + "store('incr', redis.call('incr', 'count'))", 0)],
                            transaction(once, ("INCR", "count"), ("LPOP", "list"))))
                        pipeline(connection, request * self.rng.randint(1, 3) + [once, ("INCR", "other")])
                    pipeline(connection, [("CLIENT", "ONCE", "1-late"), ("INCR", "late")])
                    with cluster.connect() as blocked:
                        blocked.send_raw(command("CLIENT", "ONCE", new_id()) + command("BLMOVE", "in", "out", "LEFT",
                                                                                       "LEFT", 0))
                        wait_for(lambda: connection.info("clients")["blocked_clients"] == "1", "blocked client")
                        connection.ask("RPUSH", "in", "served")
                cluster.nodes[0].kill()
                cluster.start()

    def sessions(self) -> None:
        """Pipelines at the proxy port mix writes with short and long reads. The node is killed in the middle of one."""
        port, = free_ports(1)
        with self._one_node("sessions", "--proxy-port", port) as cluster:
            for is_killed in (True, False):
                with Connection(port) as first, Connection(port, protocol=3) as second:
                    first.ask("SETRANGE", "long", 100_000, "x")
                    for number in range(30):
                        requests = self.rng.sample(k=8, population=(
                            [("INCR", "count")], [("GET", "count")], [("GET", "long")], [("LRANGE", "list", 0, -1)],
                            [("RPUSH", "list", number)], [("PUBLISH", "channel", number)],
                            [("EVAL", "return redis.call('get', 'count')", 0)],
                            [("EVAL", STORE + "store('incr', redis.call('incr', 'count'))", 0)],
                            [("CLIENT", "ONCE", new_id()), ("INCR", "once")],
                            [("WATCH", "count"), *transaction(("INCR", "watched"), ("TIME",), ("GET", "long"))]))
                        pipeline(self.rng.choice((first, second)), sum(requests, []))
                    if is_killed:
                        first.send_raw((command("INCR", "count") + command("GET", "long")) * 500)
                        first.read()
                        cluster.nodes[0].kill()
                        cluster.start()

    def _three_shards(self, *options: object) -> Movable:
        return Movable(3, 1, (*SMALL_FILES, *options), proxy=True, server=self.server)

    def _recover(self, tail: Path, is_final: Callable[[list[Process], dict], bool]) -> None:
        """Stores the data that the release has once `is_final(nodes, data)` holds."""
        with replaying(tail, self.server, self.scratch) as nodes:
            wait_for(lambda: is_final(nodes, data_of(nodes)), "recovery by the release")
            (tail / EXPECTED).write_text(repr(data_of(nodes)))

    def commits(self) -> None:
        """At the kill, the first shard has decided commits of each form that the second has not heard of. The second
        also holds the lock of an attempt that the third has never answered."""
        def requests(here: str, there: str) -> list[list[tuple]]:
            """Each request has its own keys, and creates a key on the other shard that ends in "new"."""
            return [
                [("MSET", here + "1", "x", there + "1new", "y")],
                [("RENAME", here + "string", there + "2new")],
                [("LMOVE", here + "list", there + "3new", "LEFT", "LEFT")],
                [("SMOVE", here + "set", there + "4new", "a")],
                [("CLIENT", "ONCE", new_id()), ("COPY", here + "hash", there + "5new")],
                transaction(("INCR", here + "6"), ("DECR", there + "6new"), ("SREM", there + "set", "a")),
                transaction(("RENAME", here + "zset", there + "7new"), ("ZINCRBY", there + "7new", 1, "a")),
                [("EVAL", "redis.call('incr', KEYS[1]) return redis.call('set', KEYS[2], math.random(1000))", 2,
                  here + "8", there + "8new")]]

        with self._three_shards() as cluster, contextlib.ExitStack() as clients:
            first, second, third = cluster.nodes

            def prepare() -> list[list[tuple]]:
                """A script locks whole slots, so each request gets its own."""
                prepared = []
                for number in range(len(requests("", ""))):
                    here, there = ("{%s}" % cluster.new_key(position).decode() for position in (0, 1))
                    for tag in here, there:
                        for words in (("SET", tag + "string", "x", "PXAT", DISTANT_MS), ("RPUSH", tag + "list", 1, 2),
                                      ("SADD", tag + "set", "a", "b"), ("HSET", tag + "hash", "f", "v"),
                                      ("ZADD", tag + "zset", 1, "a")):
                            cluster.call(*words)
                    prepared.append(requests(here, there)[number])
                return prepared

            for port in first.port, first.proxy_port:
                with Connection(port) as connection:
                    for request in prepare():
                        require(not pipeline(connection, request)[-1].is_error, f"{request} succeeds")
            decided = [(port, request) for port in (first.port, first.proxy_port) for request in prepare()]
            undecided = [cluster.new_key(position) for position in range(3)]
            cluster.call("MSET", *(word for key in undecided for word in (key, "before")))
            in_flight = [*decided, (first.port, [("MSET", *(word for key in undecided for word in (key, "after")))])]
            connections = [clients.enter_context(Connection(port)) for port, _ in in_flight]

            run_alone(first, second, third)
            for connection, (_, request) in zip(connections, in_flight):
                connection.send_raw(b"".join(command(*words) for words in request))
            run_alone(first)
            run_alone(second, first)
            run_alone(first, second)
            tail = self._keep("commits", cluster.nodes)

        def is_final(_: list[Process], data: dict) -> bool:
            keys = {name[1]: value[2] for (_, name), value in data.items() if isinstance(name, tuple)}
            created = sum(key.endswith(b"new") for key in keys)
            return created == 2 * len(decided) and all(keys[key] == b"before" for key in undecided)
        self._recover(tail, is_final)

    def moves(self) -> None:
        """At the kill, the first shard has given a slot away that the second has not adopted. The third is in the
        middle of copying a slot with values of all types to the second."""
        with self._three_shards() as cluster:
            first, second, third = cluster.nodes
            finished, decided, copied = (cluster.new_key(position).decode() for position in (1, 0, 2))
            for name, size in (finished, 3000), (decided, 10), (copied, 3000):
                tag, items = "{%s}" % name, [f"{number:050}" for number in range(size)]
                pairs = [word for number, item in enumerate(items) for word in (number, item)]
                with cluster.owner(name).connect() as connection:
                    for words in (("SET", tag + "string", "x" * 50 * size, "PXAT", DISTANT_MS),
                                  ("RPUSH", tag + "list", *items), ("SADD", tag + "set", *items),
                                  ("HSET", tag + "hash", *pairs), ("ZADD", tag + "zset", *pairs),
                                  ("XADD", tag + "stream", "1-1", "f", "v"), ("ARSET", tag + "array", 5, "x"),
                                  ("XGROUP", "CREATE", tag + "stream", "group", 0),
                                  ("XREADGROUP", "GROUP", "group", "consumer", "STREAMS", tag + "stream", ">"),
                                  ("JSON.SET", tag + "json", "$", '{"a":[1]}'), ("BF.ADD", tag + "bloom", "x")):
                        connection.ask(*words)
            cluster.move(finished, 0)
            count = len(data_of(cluster.nodes))
            target = cluster.name(1)

            def start_move(source: Process, key: str) -> None:
                ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of(key), slot_of(key), "NODE", target)

            def log_size() -> int:
                return sum(len(path.read_bytes().replace(b"\0", b"")) for path in second.directory.glob("wal/*.wal"))

            ask(third, "CONFIG", "SET", "slot-migration-rate", 100_000)
            before = log_size()
            start_move(third, copied)
            wait_for(lambda: log_size() > before + 50_000, "pieces in the target's log")
            require(call(third, "EXISTS", copied) == 0, "the third shard still has its slot")
            run_alone(first, second, third)
            start_move(first, decided)
            for _ in range(10):
                run_alone(first, second)
                if cluster.position_of(decided, first) == 1:
                    break
                run_alone(second, first)
            else:
                require(False, "the first shard gives its slot away")
            tail = self._keep("moves", cluster.nodes)

        def is_final(nodes: list[Process], data: dict) -> bool:
            return len(data) == count and all(cluster_info(node)["cluster_slots_moving"] == "0" for node in nodes) \
                and not any(port == third.port and isinstance(name, tuple) for port, name in data)
        self._recover(tail, is_final)


def pack(folder: Path) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for path in sorted(folder.rglob("*")):
            member = archive.gettarinfo(path, path.relative_to(folder))
            member.mtime, member.uid, member.gid, member.uname, member.gname = 0, 0, 0, "", ""
            archive.addfile(member, io.BytesIO(path.read_bytes()) if member.isfile() else None)
    return lzma.compress(packed.getvalue(), preset=6)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("commit", choices=RELEASES)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", metavar="NAME", help="write only this tail")
    options = parser.parse_args()
    setUpModule()
    with tempfile.TemporaryDirectory(prefix="tails-") as scratch:
        freezer = Freezer(options.commit, options.seed, Path(scratch))
        for first_level, write in ((3, freezer.commits), (3, freezer.moves), (2, freezer.ids), (2, freezer.sessions),
                                   (1, freezer.memory), (1, freezer.scripts)):
            if freezer.level >= first_level and options.only in (None, write.__name__):
                print(write.__name__, flush=True)
                write()
        for tail in freezer.folder.iterdir():
            archive = archive_of(options.commit, tail.name)
            archive.parent.mkdir(exist_ok=True)
            archive.write_bytes(pack(tail))


if __name__ == "__main__":
    main()
