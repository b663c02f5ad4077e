"""Tests the HTTP port of real nodes with the tools that people use on it: Prometheus' promtool, Debian's redis
exporter, and Chromium. A tool that is not installed is left out; .ci/packages.txt lists them all."""

import html
import json
import os
import re
import shutil
import socket
import subprocess
import unittest

from cluster import ROOT, Cluster, Process, StandaloneProxy, free_ports, wait_for
from http_port import get
from shards.metrics_page import shard_metrics_page

MONITORING = ROOT / "docs/operate/monitoring"
# Metrics that are left out because `promtool check metrics` rejects their names, and they say nothing about redraft.
LEFT_OUT = re.compile(r"redis_(exporter_|target_|last_key_groups_|.*_sec$|.*_ms(_total)?$)|(go|process|promhttp)_")


def series(page):
    """Returns {metric: {label names}}."""
    found = {}
    for line in page.splitlines():
        if not line.startswith("#"):
            name, labels = re.match(r'([a-z_0-9A-Z]+)(\{(?:[^"}]|"(?:[^"\\]|\\.)*")*\})? \S+$', line).groups()
            found.setdefault(name, set(re.findall(r'(\w+)="(?:[^"\\]|\\.)*"', labels or "")))
    return found


def tool(name):
    return unittest.skipUnless(shutil.which(name), f"{name} is not installed")


class HttpPort(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(3, short_timeout=True)
        for node, port in zip(cls.cluster.nodes, free_ports(3)):
            node.http_port = port
            node.command += ["--http-port", str(port), "--slowlog-log-slower-than", "0"]
        cls.cluster.nodes[0].command += ["--http-show-arguments", "yes"]
        cls.enterClassContext(cls.cluster)

    def setUp(self):
        self.cluster.start()
        self.leader = self.cluster.wait_leader()

    def wait_status(self, node, condition, what):
        return wait_for(lambda: condition(status := json.loads(get(node, "/status.json")[1])) and status, what)

    @tool("promtool")
    def test_prometheus_accepts_every_name(self):
        for node in self.cluster.nodes:
            page = get(node, "/metrics")[1]
            checked = subprocess.run(["promtool", "check", "metrics"], input=page, capture_output=True, text=True)
            self.assertEqual((checked.returncode, checked.stdout + checked.stderr), (0, ""))

    @tool("prometheus-redis-exporter")
    def test_the_redis_exporter_works_and_shows_nothing_more(self):
        for node in (self.leader, self.cluster.followers()[0]):
            port = free_ports(1)[0]
            exporter = Process(self.cluster.directory / f"exporter{port}", port, [
                "prometheus-redis-exporter", "-redis.addr", f"redis://127.0.0.1:{node.port}", "-web.listen-address",
                f"127.0.0.1:{port}"])
            exporter.http_port = port
            exporter.start()
            self.addCleanup(exporter.stop)
            theirs = series(wait_for(lambda: get(exporter, "/metrics")[1], "exporter"))
            ours = series(get(node, "/metrics")[1])
            self.assertIn("redis_commands_total", theirs)
            wanted = {name: labels for name, labels in theirs.items() if not LEFT_OUT.match(name)}
            self.assertEqual(wanted.keys() - ours.keys(), set())
            for name, labels in wanted.items():
                self.assertLessEqual(labels, ours[name], name)

    @tool("promtool")
    def test_alerts_and_dashboard_use_existing_metrics(self):
        rules = MONITORING / "alerts.yml"
        checked = subprocess.run(["promtool", "check", "rules", rules], capture_output=True, text=True)
        self.assertEqual(checked.returncode, 0, checked.stdout + checked.stderr)
        with self.leader.connect() as connection:
            connection.call("NOSUCH")  # an error code gets its metric only after it first occurs
            source = self.enterContext(socket.create_server(("127.0.0.1", 0)))
            connection.ask("FLUSHALL")
            connection.ask("REPLICAOF", *source.getsockname())  # for the metrics of a migration
        there = series(get(self.leader, "/metrics")[1]).keys() | series(get(self.cluster.followers()[0], "/metrics")[1])
        with self.leader.connect() as connection:
            connection.ask("REPLICAOF", "NO", "ONE")
        there |= series(shard_metrics_page()).keys()
        with StandaloneProxy(self.cluster.nodes) as proxy:
            there |= series(proxy.get("/metrics")[1]).keys()
        board = json.loads((MONITORING / "grafana.json").read_text())
        asked = rules.read_text() + "\n".join(target["expr"] for panel in board["panels"]
                                              for target in panel.get("targets", []))
        names = set(re.findall(r"\b(?:redis|redraft)_\w+", asked))
        self.assertGreater(len(names), 20)
        self.assertEqual(names - there, set())

    @tool("promtool")
    def test_the_alerts_for_events_and_migrations_fire(self):
        cases = {"QuorumWasLost": {"redraft_quorum_losses_total": "0x10 1x10"},
                 "MembersChanged": {"redraft_member_changes_total": "0x10 1x10"},
                 "NodeCutOff": {"redraft_peer_down_seconds": "0+60x20"},
                 "SnapshotFailing": {"redis_aof_last_bgrewrite_status": "0x20"},
                 "SearchMemoryFull": {"redraft_search_memory_bytes": "95x20",
                                      "redraft_search_memory_max_bytes": "100x20"},
                 "ProxyOutage": {"redraft_proxy_shards_in_outage": "1x20"},
                 "ProxyCannotReachNode": {"redraft_proxy_unreachable_nodes": "1x20"},
                 "ProxyErrors": {'redraft_proxy_errors_total{reason="refused"}': "0+1x20"},
                 "ProxyClosesClients": {'redraft_proxy_closed_clients_total{reason="out_of_memory"}': "0+1x20"},
                 "ProxyMemoryFull": {"redraft_proxy_memory_bytes": "85x20", "redraft_proxy_memory_max_bytes": "100x20"},
                 "ProxyCertificateExpires": {"redraft_proxy_certificate_expires_in_seconds": "3600x20"},
                 "SearchIndexAbandoned": {"redraft_search_abandoned_indexes": "1x20"},
                 "MachineMemoryFull": {"redis_memory_used_rss_bytes": "95x20", "redraft_usable_memory_bytes": "100x20",
                                       "redis_total_system_memory_bytes": "1000x20"},
                 "MigrationIncomplete": {"redraft_source_left_out": "1x20"},
                 "MigrationStalled": {"redraft_source_link_up": "0x20", "redraft_source_dump_left_bytes": "9x20"},
                 "WritesSlow": {f'redraft_commit_duration_seconds_bucket{{le="{bound}"}}': values
                                for bound, values in (("0.5", "0x20"), ("1", "0+9x20"), ("+Inf", "0+9x20"))},
                 "VersionsDiffer": {f'redraft_build_info{{commit="{commit}"}}': "1x1500" for commit in "ab"},
                 "ShardNoLeader": {'redraft_shard_report_age_seconds{shard="1"}': "0x20",
                                   'redraft_shard_report_age_seconds{shard="2"}': "0+60x20"},
                 "ShardCutOff": {'redraft_shard_report_age_seconds{shard="2",instance="a"}': "0+60x20",
                                 'redraft_shard_report_age_seconds{shard="2",instance="b"}': "0x20",
                                 'redraft_is_leader{instance="a"}': "1x20"},
                 "GuaranteeWeakened": {'redraft_weak_setting{setting="appendfsync"}': "1x20"},
                 "SlotsUnassigned": {"redraft_slots_unassigned": "5x20"},
                 "LockHeldTooLong": {"redraft_shard_oldest_lock_seconds": "0+60x20",
                                     "redraft_shard_report_age_seconds": "1x20"},
                 "SlotMoveStalled": {"redraft_shard_slots_moving": "7x20"},
                 "SlotMoveFailed": {"redraft_shard_last_move_failed": "0x10 1x10"},
                 None: {"redraft_shard_slots_moving": "99-1x20", "redraft_source_link_up": "0x20",
                        "redraft_source_dump_left_bytes": "99-1x20"}}
        tests = [{"interval": "1m",
                  "input_series": [{"series": name, "values": values} for name, values in given.items()],
                  "promql_expr_test": [{
                      "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                      "eval_time": "1445m" if alert == "VersionsDiffer" else "19m",
                      "exp_samples": [{"labels": f'{{alertname="Redraft{alert}"}}', "value": 1}] * bool(alert)}]}
                 for alert, given in cases.items()]
        path = self.cluster.directory / "tests.json"
        path.write_text(json.dumps({"rule_files": [str(MONITORING / "alerts.yml")], "tests": tests}))
        done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_probes_distinguish_lost_quorum_from_a_dead_process(self):
        for node in self.cluster.nodes:
            self.assertEqual(get(node, "/livez"), (200, "ok\n"))
            wait_for(lambda: get(node, "/readyz")[0] == 200, "readiness")  # pylint: disable=cell-var-from-loop
        self.assertEqual(get(self.leader, "/readyz?verbose"),
                         (200, "[+]loaded ok\n[+]leader ok\n[+]read ok\nreadyz check passed\n"))
        left, *others = self.cluster.nodes
        for node in others:
            node.kill()
        status, text = wait_for(lambda: (answer := get(left, "/readyz"))[0] == 503 and answer, "no readiness")
        self.assertIn("[-]read failed", text)
        wait_for(lambda: "[-]leader failed: no leader is known" in get(left, "/readyz")[1], "a lost leader")
        self.assertEqual(get(left, "/readyz?exclude=read&exclude=leader")[0], 200)
        self.assertEqual(get(left, "/readyz/loaded")[0], 200)
        self.assertEqual(get(left, "/readyz/nothing")[0], 404)
        self.assertEqual(get(left, "/livez?verbose"), (200, "[+]loop ok\nlivez check passed\n"))
        with left.connect() as connection:
            self.assertEqual(connection.ask("PING"), b"PONG")
        problems = self.wait_status(left, lambda status: status["leader"] == "", "lost majority")["problems"]
        self.assertEqual(problems[0]["what"],
                         "There is no leader: quorum is lost. 1 of 3 voters are reachable, and 2 are needed.")

    def test_text_from_clients_is_escaped(self):
        name = b'<script>alert("1")</script>\\\n\xff\xc3\xa9'
        self.leader = self.cluster.hand_over(self.cluster.nodes[0])
        with self.leader.connect() as connection:
            connection.call("GET", name)
            connection.call("EVAL", "return redis.error_reply(ARGV[1])", 0, b'<b>"\\\xff{} no word of ours')
        shown = r'''GET "<script>alert("1")</script>\\x0a\xffé"'''
        self.wait_status(self.leader, lambda status: shown in [slow["command"] for slow in status["slow"]],
                         "slow command")
        page = get(self.leader, "/metrics")[1]
        self.assertIn(r'redis_errors_total{err="<b>\"\\\\xff{}"} 1', page)
        series(page)

    def test_no_route_shows_keys_or_values_by_default(self):
        leader = self.cluster.hand_over(self.cluster.nodes[1])
        with leader.connect() as connection:
            connection.ask("SET", "private-key", "private-value" * 100)
            connection.ask("OBJECT", "ENCODING", "private-key")
            connection.ask("DEL", *["private"] * 40)
            connection.call("EVAL", "return redis.error_reply(ARGV[1] .. ' text')", 0, "private-error")
            connection.ask("ECHO", "... (7 more arguments)")
        shown = {"SET <11 bytes> <1300 bytes>", "OBJECT ENCODING <11 bytes>", "ECHO <22 bytes>",
                 "DEL" + " <7 bytes>" * 30 + " <10 more arguments>"}
        self.wait_status(leader, lambda status: any("ECHO" in slow["command"] for slow in status["slow"]), "slow log")
        for path in ("/", "/status.json", "/metrics", "/readyz?verbose", "/livez?verbose"):
            self.assertNotIn("private", get(leader, path)[1], path)
        self.assertLessEqual(shown, {slow["command"] for slow in json.loads(get(leader, "/status.json")[1])["slow"]})
        self.assertIn('redis_errors_total{err="other"} 1', get(leader, "/metrics")[1])

    def test_misbehaving_clients_block_nothing(self):
        address = ("127.0.0.1", self.leader.http_port)
        idle = []
        self.addCleanup(lambda: [client.close() for client in idle])
        for number in range(1000):
            idle.append(socket.create_connection(address))
            if number % 3 == 0:
                idle[-1].sendall(b"GET /metrics HTTP/1.1\r\nX: ")
            elif number % 3 == 1:
                idle[-1].sendall(b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000000\r\n\r\nmore")
        self.assertEqual(get(self.leader, "/livez"), (200, "ok\n"))
        self.assertEqual(get(self.leader, "/metrics")[0], 200)
        with self.leader.connect() as connection:
            self.assertEqual(connection.ask("SET", "key", "value"), b"OK")
        for request, status in [(b"DELETE / HTTP/1.1\r\nHost: x\r\n\r\n", b"405"),
                                (b"GET / HTTP/1.1\r\nHost: x\r\nX: " + b"x" * 100_000 + b"\r\n\r\n", b"431"),
                                # A TLS handshake: the connection is closed.
                                (b"\x16\x03\x01\x00\xa5\x01\x00\r\n\r\n", b"")]:
            with socket.create_connection(address, timeout=20) as client:
                client.sendall(request)
                self.assertIn(status, client.recv(100))

    def test_the_port_does_not_count_as_a_client(self):
        with self.leader.connect() as connection:
            wait_for(lambda: len(connection.ask("CLIENT", "LIST").splitlines()) == 1, "list of this client alone")
            self.assertEqual(connection.info("clients")["connected_clients"], "1")
            connection.ask("CONFIG", "RESETSTAT")
            get(self.leader, "/metrics")
            get(self.leader, "/readyz")
            stats = connection.info("stats")
            self.assertLessEqual(int(stats["total_commands_processed"]), 2)
            self.assertEqual(stats["keyspace_misses"], "0")

    @tool("chromium")
    def test_the_page_says_what_is_wrong(self):
        follower = self.cluster.followers()[0]
        self.wait_status(self.leader, lambda status: all(node["disk_bytes"] for node in status["nodes"]), "figures")
        self.assertIn("All 3 nodes are healthy", self.text_of_page())
        with follower.connect() as sleeper, self.leader.connect() as connection:
            sleeper.send("DEBUG", "SLEEP", 60)  # nothing is applied meanwhile
            self.wait_status(self.leader, lambda status: connection.ask("INCR", "n") and status["problems"], "problem")
            self.assertIn(f"(127.0.0.1:{follower.port}) is catching up:", self.text_of_page())
        follower.kill()
        self.wait_status(self.leader, lambda status: "down" in [node["role"] for node in status["nodes"]], "loss")
        text = self.text_of_page()
        self.assertIn("Clients are served, with a node missing", text)
        self.assertIn(f"(127.0.0.1:{follower.port}) is down or unreachable.", text)
        self.assertIn("⚠ Clients are served, with a node missing · redraft", text)
        self.assertRegex(text, r"Down since +\w+ \d+, \d\d:\d\d:\d\d")
        self.assertRegex(get(self.leader, "/metrics")[1],
                         rf'redraft_peer_down_seconds\{{.*:{follower.port}"\}} (?!0\n)')

        follower.start()
        self.wait_status(self.leader, lambda status: "reachable again" in status["events"][0]["text"], "the event")
        with self.leader.connect() as connection:
            connection.ask("CONFIG", "SET", "maxmemory", "1000000000")
            self.wait_status(self.leader, lambda status: connection.ask("INCR", "n") and any(status["p99_s"])
                             and status["memory"]["max_bytes"] and all(node["version"] for node in status["nodes"]),
                             "latencies")
            server = connection.info("server")
        source = self.source_of_page("#hour")
        text = self.text_of(source)
        self.assertRegex(text, r"Node \d is reachable again, after \d+ second.*Node \d became unreachable")
        self.assertEqual(text.count(f"{server['redraft_version']} ({server['redraft_commit']})"), 4)
        for part in ("p50", "p99", "60 min ago", "0 % of maxmemory 1.0 GB, noeviction", "Last snapshot"):
            self.assertIn(part, text)
        self.assertIn(f'<a href="http://127.0.0.1:{follower.http_port}/">', source)

    def text_of_page(self):
        return self.text_of(self.source_of_page())

    @staticmethod
    def text_of(source):
        return html.unescape(re.sub(r"<script>.*?</script>|<style>.*?</style>|<[^>]*>", " ", source, flags=re.S))

    def source_of_page(self, fragment=""):
        profile = self.cluster.directory / "chromium"
        return subprocess.run(
            ["chromium", "--headless", "--disable-gpu", "--no-first-run", "--disable-background-networking",
             "--disable-component-update", "--disable-sync", "--disable-quic", f"--user-data-dir={profile}",
             "--virtual-time-budget=3000", "--dump-dom", *(["--no-sandbox"] if os.geteuid() == 0 else []),
             f"http://127.0.0.1:{self.leader.http_port}/{fragment}"], capture_output=True, text=True,
            timeout=120).stdout


if __name__ == "__main__":
    unittest.main()
