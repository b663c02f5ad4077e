"""Tests REPLICAOF: a cluster replicates from a redis-server under continuous writes, and then takes over from it."""

import contextlib
import random
import socket
import tempfile
import threading
import unittest
from pathlib import Path

from cluster import SANITIZED, Cluster, RedisServer, oracle_differs, wait_for
from resp import Connection, command

READERS = {b"string": ("GET",), b"list": ("LRANGE", "0", "-1"), b"set": ("SMEMBERS",), b"hash": ("HGETALL",),
           b"zset": ("ZRANGE", "0", "-1", "WITHSCORES"), b"stream": ("XRANGE", "-", "+")}
LIBRARY = "#!lua name=shop\nredis.register_function('sold', function(keys) return redis.call('INCR', keys[1]) end)"


def value(connection, key):
    """Returns (type, expiry time, content) of a key. Unordered content is sorted."""
    kind = connection.ask("TYPE", key)
    command, *rest = READERS[kind]
    content = connection.ask(command, key, *rest)
    if kind == b"set":
        content = sorted(content)
    if kind == b"hash":
        content = sorted(zip(content[::2], content[1::2]))
    if kind == b"stream":
        groups = [group[:8] for group in connection.ask("XINFO", "GROUPS", key)]
        if oracle_differs():  # Redis 8.0 does not replicate a consumer that has never received an entry
            groups = [group[:2] + group[4:] for group in groups]
        content = [content, groups]
    return kind, connection.ask("PEXPIRETIME", key), content


def contents(connection, databases=(0, 3)):
    found = {}
    for database in databases:
        connection.ask("SELECT", database)
        found |= {(database, key): value(connection, key) for key in connection.ask("KEYS", "*")}
    connection.ask("SELECT", "0")
    return found


class Load(threading.Thread):
    """Writes to keys of every type, about as fast as one connection can."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.connection, self.random = Connection(port), random.Random(1)
        self.stopping, self.count = threading.Event(), 0

    def one(self):
        number = self.random.randrange(200)
        key = f"k{number}"
        script = "redis.call('INCR', KEYS[1]) return redis.call('SADD', KEYS[2], redis.call('TIME')[1])"
        return self.random.choice([
            ("SET", "s" + key, self.random.randbytes(number)), ("INCRBYFLOAT", "f" + key, "0.1"), ("INCR", "i" + key),
            ("SET", "e" + key, "v", "PX", number % 2 * 600000 + 30), ("APPEND", "s" + key, "more"),
            ("PERSIST", "e" + key), ("RPUSH", "l" + key, "a", number), ("LPOP", "l" + key), ("DEL", "s" + key),
            ("SADD", "u" + key, number, self.count), ("SPOP", "u" + key), ("HSET", "h" + key, number, self.count),
            ("HINCRBY", "h" + key, "n", "1"), ("ZADD", "z" + key, number, self.count), ("ZPOPMIN", "z" + key),
            ("XADD", "x" + key, "*", "n", number), ("XGROUP", "CREATE", "x" + key, "g", "0", "MKSTREAM"),
            ("XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "STREAMS", "x" + key, ">"),
            ("RENAME", "l" + key, "l2" + key), ("FCALL", "sold", "1", "i" + key),
            ("EVAL", script, "2", "i" + key, "t" + key)])

    def run(self):
        while not self.stopping.is_set():
            if self.count % 50 == 0:
                self.connection.call("SELECT", self.random.choice([0, 3]))
            if self.count % 20 == 0:
                for words in ("MULTI",), self.one(), self.one(), ("EXEC",):
                    self.connection.call(*words)
            self.connection.call(*self.one())
            self.count += 1

    def stop(self):
        self.stopping.set()
        self.join(10)


def source_of(cluster):
    with cluster.connect() as leader:
        return leader.info("replication")


def wait_caught_up(cluster, source):
    """Waits until everything that the source has written is in the cluster's log."""
    def caught_up():
        with source.connect() as there:
            wanted = int(there.info("replication")["master_repl_offset"])
        return int(source_of(cluster).get("slave_repl_offset", -1)) >= wanted
    return wait_for(caught_up, "caught up", 60)


def wait_up(cluster):
    return wait_for(lambda: source_of(cluster).get("master_link_status") == "up", "link", 60)


def start_source(*options):
    return RedisServer("--repl-diskless-sync-delay", "0", "--repl-backlog-size", "64mb", *options)


class UnderLoad(unittest.TestCase):
    def test_two_leaders_are_killed_and_nothing_differs(self):
        with start_source() as source, source.connect() as there, Cluster(3, short_timeout=True) as cluster:
            there.ask("FUNCTION", "LOAD", LIBRARY)
            load = Load(source.port)
            load.start()
            with cluster.connect() as leader:
                self.assertEqual(leader.ask("REPLICAOF", "127.0.0.1", source.port), b"OK")
            wait_up(cluster)
            for _ in range(2):
                before = load.count
                wait_for(lambda: load.count > before + 500, "more writes")
                node = cluster.wait_leader()
                node.kill()
                cluster.wait_leader()
                node.start()
                wait_up(cluster)
            load.stop()
            there.ask("SET", "last", "v", "PX", 30)
            wait_for(lambda: there.ask("EXISTS", "last") == 0, "the end of short lives at the source")
            wait_caught_up(cluster, source)
            self.assertEqual(int(there.info("stats")["sync_full"]), 1)
            self.assertEqual(source_of(cluster)["master_left_out"], "0")
            with cluster.connect() as leader:
                self.assertEqual(leader.ask("REPLICAOF", "NO", "ONE"), b"OK")
                # Some keys have a TTL of 30 ms, which the two servers measure with different clocks.
                wait_for(lambda: there.ask("DBSIZE") == leader.ask("DBSIZE"), "the end of short lives")
                self.assertEqual(contents(there), contents(leader))
                self.assertEqual(leader.ask("FCALL", "sold", "1", "new"), 1)
            cluster.wait_equal()


class OneNode(unittest.TestCase):
    """The other cases of REPLICAOF, for which a single node is enough."""

    @classmethod
    def setUpClass(cls):
        settings = Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "redraft.conf"
        settings.write_text("rename-command FLUSHALL EMPTY\n")  # affects clients only; the source uses the real name
        cls.cluster = Cluster(1)
        cls.cluster.nodes[0].command.insert(1, str(settings))
        cls.enterClassContext(cls.cluster)

    def setUp(self):
        self.source = self.enterContext(start_source("--databases", "32", "--repl-diskless-sync", "no"))
        self.there = self.enterContext(self.source.connect())
        self.node = self.enterContext(self.cluster.connect())
        self.addCleanup(self.empty)

    def empty(self):
        with self.cluster.connect() as node:
            for words in (("REPLICAOF", "NO", "ONE"), ("CONFIG", "SET", "masterauth", ""), ("EMPTY",),
                          ("FUNCTION", "FLUSH")):
                node.ask(*words)

    def follow(self, source=None):
        self.assertEqual(self.node.ask("REPLICAOF", "127.0.0.1", (source or self.source).port), b"OK")

    def link_error(self):
        return source_of(self.cluster).get("master_link_trouble", "")

    def test_replicaof_is_refused_if_the_cluster_has_data(self):
        self.node.ask("SET", "mine", "1")
        reply = self.node.call("REPLICAOF", "127.0.0.1", self.source.port)
        self.assertIn(b"has data or functions of its own", reply.value)
        self.assertEqual(self.node.ask("GET", "mine"), b"1")

    def test_clients_may_read_and_block_but_not_write(self):
        waiting = self.enterContext(self.cluster.connect())
        waiting.send("BLPOP", "queue", "0")
        wait_for(lambda: self.node.info("clients")["blocked_clients"] == "1", "waiter")
        self.there.ask("RPUSH", "queue", "job")
        self.there.ask("SET", "k", "v")
        self.follow()
        wait_up(self.cluster)
        self.assertEqual(self.node.ask("GET", "k"), b"v")
        error = b"READONLY You can't write against a read only replica."
        for words in (("SET", "k", "w"), ("EVAL", "return redis.call('SET', 'k', 'w')", "0"), ("EMPTY",)):
            self.assertEqual(self.node.call(*words).value, error)
        self.assertEqual(self.node.ask("LLEN", "queue"), 1)
        self.assertTrue(self.node.call("CLUSTER", "REPLICATED").is_error)
        self.node.ask("REPLICAOF", "NO", "ONE")
        self.node.ask("SET", "k", "w")
        self.assertEqual(waiting.read().plain(), [b"queue", b"job"])

    def test_the_source_decides_what_has_expired(self):
        self.there.ask("DEBUG", "SET-ACTIVE-EXPIRE", "0")
        self.there.ask("SET", "short", "1", "PX", "1")
        self.follow()
        wait_up(self.cluster)
        self.assertEqual(self.node.ask("DBSIZE"), 1)
        self.assertIsNone(self.node.ask("GET", "short"))
        self.assertIsNone(self.there.ask("GET", "short"))  # this access deletes the key
        wait_for(lambda: self.node.ask("DBSIZE") == 0, "deletion")

    def test_resync_after_a_restart_or_failover_of_the_source(self):
        self.there.ask("SET", "k", "1")
        self.follow()
        wait_up(self.cluster)
        with start_source("--replicaof", f"127.0.0.1 {self.source.port}") as heir, heir.connect() as later:
            wait_for(lambda: later.info("replication")["master_link_status"] == "up", "replica")
            self.there.ask("SET", "k", "2")
            wait_for(lambda: later.ask("GET", "k") == b"2", "copy")
            self.source.stop()
            later.ask("REPLICAOF", "NO", "ONE")
            later.ask("INCR", "k")
            self.follow(heir)
            wait_for(lambda: self.node.ask("GET", "k") == b"3", "stream")
            self.assertEqual(later.info("stats")["sync_partial_ok"], "1")
        self.source.start()
        self.source.wait_ready()
        with self.source.connect() as there:
            there.ask("FLUSHALL")
            there.ask("SET", "new", "1")
        self.follow()
        wait_for(lambda: self.node.ask("KEYS", "*") == [b"new"], "everything anew")

    def test_readers_and_replicas_see_the_old_data_until_a_full_resync_ends(self):
        self.there.ask("SET", "old", "1")
        self.follow()
        wait_up(self.cluster)
        replica = self.enterContext(RedisServer("--replicaof", f"127.0.0.1 {self.node.port}"))
        behind = self.enterContext(replica.connect())
        wait_for(lambda: behind.ask("DBSIZE") == 1, "copy")
        with start_source() as other, other.connect() as there:
            keys = 20000 if SANITIZED else 100000
            there.ask("DEBUG", "POPULATE", keys)
            self.follow(other)
            seen = set()
            wait_for(lambda: seen.add(self.node.ask("DBSIZE")) or keys in seen, "the new data", 60, step=0.001)
            self.assertLessEqual(seen, {1, keys})
            wait_for(lambda: behind.ask("DBSIZE") == keys, "the new copy", 60)

    def test_client_limits_do_not_apply_to_the_source(self):
        self.node.ask("CONFIG", "SET", "proto-max-bulk-len", "1mb")
        self.addCleanup(self.node.ask, "CONFIG", "SET", "proto-max-bulk-len", "512mb")
        self.there.ask("RPUSH", "large", *(random.Random(seed).randbytes(100000) for seed in range(30)))
        self.follow()
        wait_up(self.cluster)
        self.assertEqual(self.node.ask("LLEN", "large"), 30)

    def assert_nothing_differs(self):
        wait_caught_up(self.cluster, self.source)
        self.assertEqual(source_of(self.cluster)["master_left_out"], "0", self.cluster.log_tails())
        self.assertTrue(contents(self.node) == contents(self.there))  # a diff of megabytes would take minutes

    def test_commands_of_the_source_are_not_validated_like_a_clients(self):
        limits = {"proto-max-bulk-len": "1mb", "client-query-buffer-limit": "1mb", "maxmemory": "1mb",
                  "script-steps-max": "100000"}
        for name, limit in limits.items():
            self.addCleanup(self.node.ask, "CONFIG", "SET", *self.node.ask("CONFIG", "GET", name))
            self.node.ask("CONFIG", "SET", name, limit)
        self.follow()
        wait_up(self.cluster)
        for line in ("SETRANGE r 2000000 z", "APPEND r more", "SETBIT b 16000000 1", "BITFIELD f SET u8 #2000000 7",
                     "XADD x MAXLEN ~ 1 LIMIT 10 1-1 f v", "XADD x MINID ~ 1 LIMIT 10 2-1 f v",
                     "XTRIM x MAXLEN ~ 0 LIMIT 10", "XADD x 9-1 f v", "XDEL x 9-1"):
            self.there.ask(*line.split())
        self.there.call("XSETID", "x", "5-0")  # Redis 7.0 accepts it, and later versions do not
        self.there.ask("XADD", "x", "10-1", "f", "v")
        self.there.ask("SET", "large", bytes(2000000))
        self.there.ask("RESTORE", "padded", 0, bytes.fromhex("0000 62 0a00 1047c11dc58bf30f"))  # a byte after the value
        self.there.ask("FUNCTION", "LOAD", LIBRARY + " for i = 1, 200000 do end")
        self.assert_nothing_differs()

    def test_lexicographical_ranges_with_unequal_scores(self):
        """Redis's choice can be repeated for a small set. For a large one the command is reported."""
        self.follow()
        wait_up(self.cluster)
        rng = random.Random(1)
        for number in range(150):
            members = rng.sample("abcdefgh", rng.randint(1, 8))
            self.there.ask("ZADD", number, *(word for member in members for word in (rng.randrange(3), member)))
            bounds = [rng.choice(["-", "+", *(kind + member for kind in "([" for member in "bdeg")]) for _ in range(2)]
            limit = rng.choice([[], ["LIMIT", rng.randint(-1, 3), rng.randint(-1, 3)]])
            self.there.ask("ZRANGESTORE", f"to{number}", number, *bounds, "BYLEX", *rng.choice([[], ["REV"]]), *limit)
            self.there.ask("ZREMRANGEBYLEX", number, *bounds)
        self.assert_nothing_differs()
        self.there.ask("ZADD", "large", *(word for number in range(200) for word in (number, number)))
        self.there.ask("ZREMRANGEBYLEX", "large", "-", "[5")
        wait_caught_up(self.cluster, self.source)
        self.assertEqual(source_of(self.cluster)["master_left_out"], "1")

    @contextlib.contextmanager
    def fake_source(self):
        """Yields (link, all requests so far) when the node has sent PSYNC to a source that said +OK to the rest."""
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(30)
            self.node.ask("REPLICAOF", *listener.getsockname())
            with listener.accept()[0] as link:
                link.settimeout(30)
                said = link.recv(1000)
                while b"PSYNC" not in said:
                    link.sendall(b"+OK\r\n")
                    said += link.recv(1000)
                yield link, said

    def test_a_dump_is_acknowledged_only_when_it_is_committed(self):
        module_value = b"\x07\x03doc" + bytes.fromhex("81000000000000000005") + b"\x02{}\x00"  # of an unknown module
        dump = b"REDIS0009\x00\x01k\x01v" + module_value + b"\xff" + bytes(8)
        with self.fake_source() as (link, _):
            self.node.ask("CLIENT", "PAUSE", 600000, "WRITE")
            self.addCleanup(self.node.ask, "CLIENT", "UNPAUSE")
            link.sendall(b"+FULLRESYNC %b 5000\r\n$%d\r\n%b" % (b"a" * 40, len(dump), dump))
            said = link.recv(1000)
            self.assertTrue(said.startswith(command("REPLCONF", "ACK", 0)), said)
            self.assertEqual(source_of(self.cluster)["slave_repl_offset"], "-1")
            self.node.ask("CLIENT", "UNPAUSE")
            wait_for(lambda: command("REPLCONF", "ACK", 5000) in link.recv(1000), "acknowledgement")
            self.assertEqual(self.node.ask("GET", "k"), b"v")
        wait_for(self.link_error, "end of the link")
        self.assertEqual(source_of(self.cluster)["master_left_out"], "1")
        self.follow()
        wait_up(self.cluster)
        self.assertEqual(source_of(self.cluster)["master_left_out"], "0")

    def test_wait_counts_the_first_replica_of_a_source_only_after_the_load(self):
        """All earlier writes have the offset 0 then, which Redis takes as acknowledged by any replica."""
        self.there.ask("DEBUG", "POPULATE", 5000)
        self.there.ask("SET", "last", "v")
        self.follow()
        self.assertEqual(self.there.ask("WAIT", 1, 0), 1)
        self.assertEqual(self.node.ask("DBSIZE"), 5001)
        self.assertEqual(self.there.info("stats")["sync_full"], "1")

    def test_a_sentinel_of_the_source_leaves_the_node_alone(self):
        self.follow()
        wait_up(self.cluster)
        sentinel = RedisServer()
        settings = sentinel.directory / "sentinel.conf"
        settings.write_text(f"port {sentinel.port}\nbind 127.0.0.1\ndir {sentinel.directory}\n"
                            f"sentinel monitor shop 127.0.0.1 {self.source.port} 1\n")
        sentinel.command = ["redis-server", str(settings), "--sentinel"]
        with sentinel, sentinel.connect(protocol=3) as watching:
            replicas = wait_for(lambda: watching.ask("SENTINEL", "REPLICAS", "shop"), "replica")
            self.assertEqual([replica[b"port"] for replica in replicas], [b"0"])
            self.assertIn(b"NOGOODSLAVE", watching.call("SENTINEL", "FAILOVER", "shop").value)
            self.assertNotIn(b"name=sentinel", self.node.ask("CLIENT", "LIST"))

    def test_the_cluster_does_not_replicate_from_itself(self):
        self.node.ask("ACL", "SETUSER", "copier", "on", ">secret", "+psync", "+replconf", "+ping")
        self.addCleanup(self.node.ask, "CONFIG", "SET", "masteruser", "")
        self.node.ask("CONFIG", "SET", "masteruser", "copier", "masterauth", "secret")
        self.follow(self.cluster.nodes[0])
        wait_for(lambda: "a node of this cluster" in self.link_error(), "refusal")
        self.empty()
        self.there.ask("REPLICAOF", "127.0.0.1", self.node.port)
        wait_for(lambda: self.there.info("replication")["master_link_status"] == "up", "replica")
        self.follow()
        wait_for(lambda: "a node of this cluster" in self.link_error(), "refusal")

    def test_a_source_that_is_a_replica_itself(self):
        with start_source("--replicaof", f"127.0.0.1 {self.source.port}") as middle, middle.connect() as between:
            wait_for(lambda: between.info("replication")["master_link_status"] == "up", "replica")
            self.there.ask("SELECT", 3)
            self.there.ask("INCR", "n")
            self.assertEqual(self.there.ask("WAIT", 1, 0), 1)
            self.follow(middle)
            wait_up(self.cluster)
            self.there.ask("INCR", "n")
            wait_caught_up(self.cluster, self.source)
            self.assertEqual(contents(self.node), contents(self.there))

    def test_the_supported_rdb_version_is_announced_to_valkey(self):
        with self.fake_source() as (_, said):
            self.assertIn(command("REPLCONF", "version", "9.0.0"), said)

    def test_link_errors_appear_in_info(self):
        self.there.ask("CONFIG", "SET", "requirepass", "secret")
        self.there.ask("SELECT", "20")
        self.there.ask("SET", "k", "v")
        self.follow()
        wait_for(lambda: "NOAUTH" in self.link_error(), "refusal")
        self.node.ask("CONFIG", "SET", "masterauth", "secret")
        wait_for(lambda: "21 databases, and this cluster has 16" in self.link_error(), "databases")
        self.there.ask("FLUSHALL")
        wait_up(self.cluster)
        self.empty()
        self.follow(self.cluster.nodes[0])
        wait_for(lambda: "a node of this cluster" in self.link_error(), "refusal")

    def test_every_loss_of_the_link_is_logged(self):
        def logged(text):
            return self.cluster.nodes[0].log.read_text().count(text.format(f"127.0.0.1:{self.source.port}"))

        self.follow()
        for count in (1, 2):
            wait_for(lambda: logged("replicating from {},") >= count, "link")
            self.there.ask("CLIENT", "KILL", "TYPE", "replica")
            wait_for(lambda: logged("the link to {} is down") >= count, f"warning number {count}")

    def test_a_new_cluster_obeys_the_replicaof_directive(self):
        self.there.ask("SET", "k", "v")
        with Cluster(1, options=["--replicaof", f"127.0.0.1 {self.source.port}"]) as cluster:
            wait_up(cluster)
            with cluster.connect() as node:
                self.assertEqual(node.ask("GET", "k"), b"v")


if __name__ == "__main__":
    unittest.main()
