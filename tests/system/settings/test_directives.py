"""Every directive of the server's table: its effect at each port, after CONFIG SET and after a changed file.

A directive needs an entry in CASES, ELSEWHERE or VALUE_ONLY, or in the manual's list of directives without effect.
"""

import contextlib
import json
import re
import socket
import stat
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, NamedTuple

sys.path.append(str(Path(__file__).parent))

from cluster import ROOT, free_ports, wait_for  # noqa: E402
from configured import Configured, Node  # noqa: E402
from resp import Closed  # noqa: E402


class Port(NamedTuple):
    """A way to the leader."""

    node: Node
    kind: str
    leader: Node

    def connect(self, **options):
        return self.node.connect(self.kind, **options)

    def last(self, *commands):
        """Runs the commands with key `k` deleted. Returns the last reply, as a Reply if it is an error."""
        with self.connect() as connection:
            return [connection.call(*words) for words in (("DEL", "k"), *commands)][-1].plain()


def replies(expected, *commands):
    return lambda port: port.last(*commands) == expected


def refuses(text, *commands):
    return lambda port: text in getattr(port.last(*commands), "raw", b"")


def counts(expected, *commands):
    return lambda port: len(port.last(*commands)) == expected


def encodes(encoding, *command):
    return replies(encoding, command, ("OBJECT", "ENCODING", "k"))


def splits_stream(count, value):
    def probe(port):
        fields = port.last(*[("XADD", "k", "*", "f", value)] * count, ("XINFO", "STREAM", "k"))
        return fields[fields.index(b"radix-tree-keys") + 1] > 1
    return probe


def limits_producers(field):
    def probe(port):
        fields = port.last(("XADD", "k", "*", "f", "v"), ("XINFO", "STREAM", "k"))
        return fields[fields.index(field) + 1] == 7
    return probe


def sets_search_option(option, value):
    return Case(value, replies([[option, b"%d" % value]], ("FT.CONFIG", "GET", option)))


def closes(*commands):
    def probe(port):
        try:
            port.last(*commands)
        except (Closed, ConnectionError):
            return True
        return False
    return probe


def logs_command(kind, *command):
    return lambda port: len(port.last(("COMMANDLOG", "RESET", kind), command, ("COMMANDLOG", "GET", -1, kind))) > 0


def keeps_two(kind, *command):
    return lambda port: port.last(*[command] * 4, ("COMMANDLOG", "LEN", kind)) == 2


def logs(pattern):
    def probe(port):
        port.last(("EVAL", "redis.log(redis.LOG_VERBOSE, 'verbose probe'); redis.log(redis.LOG_WARNING, 'probe')", 0))
        return any(re.search(pattern, line) for line in port.leader.new_log().splitlines()[-3:])
    return probe


def demands_password(port):
    return not port.node.admits(kind=port.kind) and port.node.admits("secret", kind=port.kind)


def limits_clients(port):
    with contextlib.ExitStack() as stack:
        try:
            return any(stack.enter_context(port.connect()).call("PING").is_error for _ in range(40))
        except (Closed, ConnectionError):
            return True


def closes_idle(port):
    with port.connect(timeout=30) as connection:
        connection.ask("PING")
        return connection.at_end()


def sends_keepalives(port):
    """The kernel shows the keepalive timer of the server's socket in hundredths of a second."""
    with port.connect() as connection:
        connection.ask("PING")
        ends = f":{connection.port:04X} 0100007F:{connection.socket.getsockname()[1]:04X} "
        timer = wait_for(lambda: re.search(ends + r"01 \S+ 02:(\w+)", Path("/proc/net/tcp").read_text()), "a timer")
        return int(timer[1], 16) <= 7700


def notifies(port):
    with port.connect() as subscriber:
        subscriber.ask("SUBSCRIBE", "__keyspace@0__:k", "end")
        subscriber.read()
        port.last(("SET", "k", "v"), ("PUBLISH", "end", ""))
        return subscriber.read().plain()[1] != b"end"


def forgets_tracked(port):
    with port.connect() as connection:
        connection.ask("HELLO", 3)
        connection.ask("CLIENT", "TRACKING", "ON")
        return any(connection.call("GET", f"tracked:{i}").kind == b">" for i in range(20))


def counts_accesses(port):
    frequency = port.last(("SET", "k", "v"), *[("GET", "k")] * 30, ("OBJECT", "FREQ", "k"))
    return isinstance(frequency, int) and frequency >= 30


def shows(section, text, shown=True):
    return lambda port: (text in port.last(("CONFIG", "RESETSTAT"), ("GET", "k"), ("INFO", section))) == shown


def writes_dump(port):
    dump = port.leader.directory / port.leader.value("dbfilename")
    dump.unlink(missing_ok=True)
    port.last(("SAVE",))
    return dump.exists()


def follower_redirects(text):
    def probe(cluster):
        with cluster.followers()[0].connect() as connection:
            return text in connection.call("SET", "k", "v").value
    return probe


def leader_has(predicate):
    return lambda cluster: predicate(cluster.wait_leader())


def reads_without_round(port):
    with port.leader.connect() as operator:
        before = operator.info("raft")["raft_read_rounds_total"]
        with port.connect() as connection:
            connection.ask("GET", "k")
        return operator.info("raft")["raft_read_rounds_total"] == before


def json_log(port):
    return logs(r'^\{.*"probe"')(port) and json.loads(port.leader.new_log().splitlines()[-1])


def sockets_are_private(node):
    return all(stat.S_IMODE((node.directory / name).stat().st_mode) == 0o600 for name in ("main.sock", "proxy.sock"))


class Case(NamedTuple):
    """`probe` is true with `value` and false with the default. Cases of one group are set together."""

    value: object
    probe: Callable
    group: int = 0
    ports: tuple = ("main", "unix", "proxy", "proxy unix")  # none: the probe takes the cluster
    waits: bool = False  # the probe would not end with the default


TCP = ("main", "proxy")
LONG_TEXT = "x" * 20
LARGE = ("ECHO", "x" * 3000)
TWO_MB = ("EXISTS", "x" * (2 << 20))
CASES = {
    "hash-max-listpack-entries": Case(2, encodes(b"hashtable", "HSET", "k", "a", 1, "b", 2, "c", 3)),
    "hash-max-listpack-value": Case(10, encodes(b"hashtable", "HSET", "k", "a", LONG_TEXT)),
    "set-max-intset-entries": Case(1, lambda port: not encodes(b"intset", "SADD", "k", 1, 2)(port)),
    "set-max-listpack-entries": Case(2, encodes(b"hashtable", "SADD", "k", "a", "b", "c")),
    "set-max-listpack-value": Case(10, encodes(b"hashtable", "SADD", "k", LONG_TEXT)),
    "zset-max-listpack-entries": Case(2, encodes(b"skiplist", "ZADD", "k", 1, "a", 2, "b", 3, "c")),
    "zset-max-listpack-value": Case(10, encodes(b"skiplist", "ZADD", "k", 1, LONG_TEXT)),
    "list-max-listpack-size": Case(2, encodes(b"quicklist", "RPUSH", "k", *range(5))),
    "search-cursor-max-idle": sets_search_option(b"CURSOR_MAX_IDLE", 7000),
    "search-default-dialect": sets_search_option(b"DEFAULT_DIALECT", 2),
    "search-timeout": sets_search_option(b"TIMEOUT", 7000),
    "stream-idmp-duration": Case(7, limits_producers(b"idmp-duration")),
    "stream-idmp-maxsize": Case(7, limits_producers(b"idmp-maxsize")),
    "stream-node-max-entries": Case(3, splits_stream(5, "v")),
    "stream-node-max-bytes": Case(1000, splits_stream(2, "x" * 1500)),
    "array-slice-size": Case(256, lambda port: port.last(("ARMSET", "k", 0, "a", 256, "b"), ("ARINFO", "k"))[7] == 2),
    "array-sparse-kmax": Case(6, lambda port: port.last(("ARSET", "k", *range(8)), ("ARINFO", "k", "FULL"))[15] == 1),
    "hll-sparse-max-bytes": Case(10, replies(12304, ("PFADD", "k", *range(9)), ("STRLEN", "k"))),
    "proto-max-bulk-len": Case("1mb", refuses(b"maximum allowed size", ("SETRANGE", "k", 1100000, "x"))),
    "script-steps-max": Case(200000, refuses(b"script-steps-max", ("EVAL", "for i = 1, 300000 do end", 0))),
    "script-memory-max": Case("1mb", refuses(b"memory", ("EVAL", "return #string.rep('x', 1500000)", 0)), 1),
    "acl-pubsub-default": Case("allchannels", lambda port: b"&*" in port.last(
        ("ACL", "DELUSER", "new"), ("ACL", "SETUSER", "new"), ("ACL", "GETUSER", "new"))),
    "maxmemory-policy": Case("allkeys-lfu", replies(5, ("SET", "k", "v"), ("OBJECT", "FREQ", "k"))),
    "lfu-log-factor": Case(0, counts_accesses),
    "notify-keyspace-events": Case("K$", notifies),
    "tracking-table-max-keys": Case(2, forgets_tracked),
    "tcp-keepalive": Case(77, sends_keepalives, ports=TCP),
    "slowlog-log-slower-than": Case(0, lambda port: port.last(
        ("SLOWLOG", "RESET"), ("PING",), ("SLOWLOG", "LEN")) == 2),
    "slowlog-max-len": Case(2, lambda port: port.last(*[("DEBUG", "SLEEP", 0.011)] * 3, ("SLOWLOG", "LEN")) == 2),
    "redis-version": Case("7.4.1", lambda port: b"redis_version:7.4.1" in port.last(("INFO", "server"))),
    "commandlog-request-larger-than": Case(2000, logs_command("LARGE-REQUEST", *LARGE)),
    "commandlog-reply-larger-than": Case(2000, logs_command("LARGE-REPLY", *LARGE)),
    "commandlog-large-request-max-len": Case(2, keeps_two("LARGE-REQUEST", *LARGE)),
    "commandlog-large-reply-max-len": Case(2, keeps_two("LARGE-REPLY", *LARGE)),
    "acllog-max-len": Case(1, counts(
        1, ("ACL", "LOG", "RESET"), ("AUTH", "a", "a"), ("AUTH", "b", "b"), ("ACL", "LOG"))),
    "latency-monitor-threshold": Case(1, lambda port: port.last(
        ("LATENCY", "RESET"), ("DEBUG", "SLEEP", 0.003), ("LATENCY", "LATEST")) != []),
    "latency-tracking-info-percentiles": Case(42, shows("latencystats", b"p42=")),
    "loglevel": Case("verbose", logs("verbose probe")),
    "log-timestamp-format": Case("iso8601", logs(r"\d{4}-\d\d-\d\dT.* probe")),
    "dbfilename": Case("other.rdb", lambda port: writes_dump(port) and (port.leader.directory / "other.rdb").exists()),
    "cluster-announce-hostname": Case("node.test", lambda port: b"node.test" in port.leader.ask("CLUSTER", "NODES"),
                                      ports=("main",)),
    "cluster-preferred-endpoint-type": Case("unknown-endpoint", follower_redirects(b" :"), 1, ports=()),
    "unixsocketperm": Case(600, leader_has(sockets_are_private), ports=()),
    "pidfile": Case("pid", leader_has(lambda node: (node.directory / "pid").exists()), ports=()),
    "io-threads": Case(2, leader_has(lambda node: "io-1" in node.threads().values()), 1, ports=()),
    "enable-debug-command": Case("no", refuses(b"not allowed", ("DEBUG", "SLEEP", 0)), 1),
    "enable-protected-configs": Case("no", refuses(b"protected", ("CONFIG", "SET", "dbfilename", "dump.rdb")), 1),
    "cluster-enabled": Case("no", follower_redirects(b"READONLY"), 3, ports=()),
    "log-format": Case("json", json_log, 1),
    "latency-tracking": Case("no", shows("latencystats", b"usec_get", False), 1),
    "client-query-buffer-limit": Case("1mb", closes(TWO_MB), 1),
    "client-output-buffer-limit": Case("normal 1mb 0 0", closes(("SET", "k", "x" * 100000), ("MGET", *"k" * 120)), 1),
    "read-mode": Case("stale", reads_without_round, 1),
    "maxclients": Case(30, limits_clients, 1),
    "maxmemory": Case(1, refuses(b"OOM", ("SET", "filler", "v"), ("SET", "k", "v")), 2),
    "maxmemory-clients": Case("256kb", closes(TWO_MB), 2),
    "timeout": Case(1, closes_idle, 2, waits=True),
    "min-replicas-to-write": Case(5, refuses(b"NOREPLICAS", ("SET", "k", "v")), 3),
    "requirepass": Case("secret", demands_password, 3),
}

# Tests with a setup of their own, and the directives whose effect they check.
ELSEWHERE = {
    "tests/system/backup/test_archive.py": "archive-backlog archive-dir archive-interval snapshot-log-bytes",
    "tests/system/admin/test_data.py": "replicaof-connect",
    "tests/system/bad_input/test_clients.py": "client-memory-max",
    "redis-compat/clients/test_script_safety.py": "busy-reply-threshold",
    "redis-compat/clients/test_follower_slots.py": "cluster-follower-slots",
    "tests/system/edge/test_leaderless.py": "leaderless-wait",
    "tests/system/export/test_export.py": "save",
    "tests/system/http/test_http.py": "http-show-arguments",
    "tests/system/import/test_replicaof.py": "masterauth",
    "tests/system/membership/test_endpoints.py": "cluster-announce-ip",
    "tests/system/disasters/waiting_groups.py": "bootstrap",
    "tests/system/documents/test_index_memory.py": "search-memory-max",
    "tests/system/memory/test_full.py": "data-memory-max",
    "tests/system/admin/test_rotation.py": "cluster-secret-also proxy-secret-also",
    "tests/system/membership/test_bootstrap.py": "cluster-secret",
    "tests/system/membership/test_moving.py": "cluster-announce-port",
    "tests/system/membership/test_placement.py": "availability-zone leader-priority",
    "tests/system/packages/test_container.py": "protected-mode",
    "tests/system/proxy/test_messages.py": "proxy-publish pubsub-backlog-size",
    "tests/system/proxy/test_redirect_mode.py": "redirect-mode",
    "tests/system/proxy/test_standalone.py": "proxy-secret",
    "tests/system/settings/configured.py": "bind dir initial-cluster join node-id port proxy-port proxy-unixsocket "
                                           "unixsocket",
    "tests/system/settings/test_directives.py": "cluster-port http-bind http-port peer-port repl-ping-replica-period "
                                                "repl-timeout",
    "tests/system/settings/test_min_replicas.py": "min-replicas-max-lag",
    "tests/system/settings/test_restarts.py": "aclfile databases feature-level-max replicaof",
    "tests/system/admin/test_shards.py": "leader-spread machine-name",
    "tests/system/degraded/test_degraded.py": "leader-health-checks proxy-indoubt-timeout",
    "tests/system/documents/test_vectors.py": "search-graph-min-vectors",
    "tests/system/shards/sharded.py": "initial-slots meet",
    "tests/system/shards/test_catalog.py": "cross-shard-max-bytes",
    "tests/system/shards/test_jobs.py": "slot-migration-rate",
    "tests/system/shards/test_outages.py": "cluster-require-full-coverage",
    "tests/system/shards/test_proxy.py": "proxy-pipeline-order",
    "tests/system/shards/test_proxy_retries.py": "proxy-retry-writes",
    "tests/system/stalls/test_stalls.py": "busy-keepalive-limit",
    "tests/system/start/test_service.py": "daemonize logfile supervised",
    "tests/system/start/test_stopping.py": "election-timeout shutdown-on-sigint shutdown-on-sigterm shutdown-timeout",
    "tests/system/tls/test_directives.py": "cluster-announce-tls-port",
    "tests/faults/test_appendfsync.py": "appendfsync",
    "tests/faults/test_failing_calls.py": "log-segment-size snapshot-tail-bytes",
    "tests/faults/test_full.py": "disk-reserve",
    "tests/faults/test_snapshots.py": "snapshot-log-entries snapshot-tail-entries",
    "tests/net/server_test.cc": "events-per-io-thread",
    "tests/replica/audit_test.cc": "audit-interval",
    "tests/replica/lazy_expiry_test.cc": "lazyexpire-nested-arbitrary-keys lazyfree-lazy-expire",
    "tests/replica/node_commands_test.cc": "import-mode slowlog-entry-max-argc slowlog-entry-max-string-len",
    "tests/replica/settings_test.cc": "heartbeat-interval max-clock-drift",
    "tests/replica/snapshot_pace_test.cc": "snapshot-rate",
}

# Directives whose effect is a matter of timing, chance or a second server. Only their value is checked.
VALUE_ONLY = {
    "archive-days": 7, "busy-poll": 1, "cluster-announce-bus-port": 7, "lfu-decay-time": 7, "masteruser": "copier",
    "maxmemory-samples": 7, "repl-backlog-size": 70000, "repl-backlog-ttl": 7, "tcp-backlog": 77,
}

ALIASES = {
    "commandlog-execution-slower-than": "slowlog-log-slower-than",
    "commandlog-slow-execution-max-len": "slowlog-max-len",
    "lua-time-limit": "busy-reply-threshold",
    "primaryauth": "masterauth",
    "primaryuser": "masteruser",
    **{f"{name}-cpulist": f"{name.replace('-', '_')}_cpulist" for name in ("aof-rewrite", "bgsave", "bio", "server")},
}


def canonical(name):
    return ALIASES.get(name, name.replace("slave", "replica").replace("ziplist", "listpack"))


def without_effect():
    manual = (ROOT / "docs/reference/configuration.md").read_text()
    return re.findall(r"`([\w-]+)`", manual.split("<!-- generated: no effect -->")[1].split("\n\n")[1])


class Directives(unittest.TestCase):
    BASE = ["enable-protected-configs yes"]

    def setUp(self):
        self.cluster = self.enterContext(Configured(3 if "effect" in self.id() else 1, self.BASE, [("secret",)]))

    def check(self, cases, expected, when):
        leader, follower = self.cluster.wait_leader(), self.cluster.followers()[0]
        for name, case in cases.items():
            targets = [Port(follower if "proxy" in kind else leader, kind, leader) for kind in case.ports]
            with self.subTest(name, when=when):
                if case.waits:
                    with ThreadPoolExecutor() as pool:
                        self.assertTrue(not expected or all(pool.map(case.probe, targets)))
                    continue
                for target in targets or [self.cluster]:
                    wait_for(lambda: bool(case.probe(target)) == expected,
                             f"{'effect' if expected else 'default'} at {getattr(target, 'kind', 'the cluster')}", 5)

    def config_set(self, values):
        """Returns the names that cannot change at run time."""
        fixed = set()
        for node in self.cluster.nodes:
            with node.connect() as connection:
                for name, value in values.items():
                    reply = connection.call("CONFIG", "SET", name, value)
                    if reply.is_error:
                        self.assertIn(b"immutable", reply.value)
                        fixed.add(name)
        return fixed

    @staticmethod
    def groups():
        return [{name: case for name, case in CASES.items() if case.group == group}
                for group in sorted({case.group for case in CASES.values()})]

    def test_the_effect_of_config_set(self):
        for cases in self.groups():
            self.check(cases, False, "before")
            defaults = {name: self.cluster.nodes[0].value(name) for name in cases}
            fixed = self.config_set({name: case.value for name, case in cases.items()})
            self.check({name: case for name, case in cases.items() if name not in fixed}, True, "after CONFIG SET")
            self.config_set(defaults)

    def test_the_effect_of_a_changed_file(self):
        for cases in self.groups():
            self.cluster.restart_all(*self.BASE, *(f"{name} {case.value}" for name, case in cases.items()))
            self.check(cases, True, "after a restart")

    def test_every_directive_has_a_case(self):
        names = {canonical(name.decode()) for name in self.cluster.nodes[0].ask("CONFIG", "GET", "*")[::2]}
        names = {name for name in names if not name.startswith("tls-")}  # tls/test_directives.py does this for them
        self.assertCountEqual(names, [*CASES, *" ".join(ELSEWHERE.values()).split(), *VALUE_ONLY, *without_effect()])
        for path, tested in ELSEWHERE.items():
            text = (ROOT / path).read_text().replace("_", "-")
            self.assertEqual([name for name in tested.split() if name not in text], [], path)

    def test_values(self):
        node, = self.cluster.nodes
        fixed = self.config_set(VALUE_ONLY)
        for name in VALUE_ONLY.keys() - fixed:
            self.assertEqual(node.value(name), str(VALUE_ONLY[name]))
        self.cluster.restart(node, *(f"{name} {value}" for name, value in VALUE_ONLY.items()))
        for name, value in VALUE_ONLY.items():
            self.assertEqual(node.value(name), str(value))

    def test_listeners(self):
        node, = self.cluster.nodes
        for name in ("peer-port", "cluster-port"):
            peers, http = free_ports(2)
            self.cluster.restart(node, f"{name} {peers}", f"http-port {http}", "http-bind 127.0.0.2")
            for address in (("127.0.0.1", peers), ("127.0.0.2", http)):
                socket.create_connection(address).close()
            self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", http))

    def test_config_set_bind_moves_the_client_port(self):
        node, = self.cluster.nodes
        with node.connect() as connection:
            connection.ask("CONFIG", "SET", "bind", "127.0.0.2")
            self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", node.port))
            with socket.create_server(("127.0.0.3", node.port)):
                reply = connection.call("CONFIG", "SET", "bind", "127.0.0.1 127.0.0.3", "timeout", 5)
            self.assertIn(b"argument 'bind') - Failed to bind", reply.value)
            socket.create_connection(("127.0.0.2", node.port)).close()
            self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", node.port))
            connection.ask("CONFIG", "SET", "bind", "127.0.0.1")
        self.assertEqual(node.value("bind"), "127.0.0.1")

    def test_a_redis_replica_is_pinged_and_timed_out(self):
        node, = self.cluster.nodes
        self.config_set({"repl-ping-replica-period": 1, "repl-timeout": 2})
        with node.connect(timeout=30) as replica:
            replica.send("PSYNC", "?", -1)
            self.assertIn(b"$4\r\nPING\r\n", replica.file.read())  # until the node closes the connection

    def test_the_log_names_exactly_the_directives_that_do_nothing(self):
        node, = self.cluster.nodes
        pairs = [word.decode() for word in node.ask("CONFIG", "GET", "*")]
        values = {name: value for name, value in zip(pairs[::2], pairs[1::2]) if name == canonical(name)}
        with node.connect() as connection:
            for name, value in values.items():
                connection.call("CONFIG", "SET", name, value)
        self.assertCountEqual(re.findall(r"CONFIG SET: '(\S+)' has no effect", node.new_log()), without_effect())
        self.cluster.restart(node, *(f'{name} "{value}"' for name, value in values.items()))
        self.assertCountEqual(re.findall(r"'(\S+)' has no effect", node.new_log()), without_effect())
