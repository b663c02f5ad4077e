"""For each state in which a node cannot do its job, /readyz, the metrics and the status page say so.

tests/faults/test_poison.py does the same for a halted node, and tests/http for the states that are too short to catch.
"""

import contextlib
import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1] / "tls"))

from certificates import Authority, SecureCluster  # noqa: E402
from cluster import SERVER, Cluster, RedisServer, Process, free_ports, wait_for  # noqa: E402
from http_port import get  # noqa: E402
from sync_gate import SyncGate  # noqa: E402


def with_http(cluster):
    for node, port in zip(cluster.nodes, free_ports(len(cluster.nodes))):
        node.http_port = port
        node.command += ["--http-port", str(port)]
    return cluster


def problems(node):
    return " ".join(problem["what"] for problem in json.loads(get(node, "/status.json")[1])["problems"])


def expect(node, status, in_readyz, metric, on_page, keep_state=lambda: None):
    seen = []

    def all_say_so():
        keep_state()
        seen[:] = get(node, "/readyz?verbose"), get(node, "/metrics")[1].splitlines(), problems(node)
        (code, text), metrics, page = seen
        return code == status and in_readyz in text and on_page in page and {
            metric, f"redraft_ready {int(status == 200)}"} <= set(metrics)
    try:
        wait_for(all_say_so, "report", 30, step=0.25)
    except TimeoutError:
        ours = [line for line in seen[1] if line.startswith(("redraft_ready", metric.split()[0]))] if seen else ""
        raise AssertionError(f"not reported: {seen[::2]} {ours}") from None
    assert get(node, "/livez")[0] == 200


def expect_failing(node, check, on_page, **options):
    expect(node, 503, f"[-]{check} failed", f'redraft_ready_check{{check="{check}"}} 0', on_page, **options)


def expect_ready(node):
    expect(node, 200, "check passed", "redis_up 1", "")


@contextlib.contextmanager
def lone_node(*options, **cluster_options):
    """Yields a node and a connection to it. The node must be ready again afterwards."""
    with with_http(Cluster(1, options, **cluster_options)) as cluster:
        with cluster.connect() as connection:
            yield cluster.nodes[0], connection
        expect_ready(cluster.nodes[0])


def maxmemory_is_reached(_):
    with lone_node() as (node, connection):
        connection.ask("SET", "key", "x" * 100_000)
        connection.ask("CONFIG", "SET", "maxmemory", 1000)
        expect(node, 200, "ok, but maxmemory", 'redraft_writes_refused{reason="maxmemory"} 1', "maxmemory is reached")


def maxclients_is_reached(_):
    with lone_node() as (node, connection):
        expect_ready(node)
        connection.ask("CONFIG", "SET", "maxclients", 2)
        with node.connect() as second:
            assert second.ask("GET", "key") is None, "the HTTP port's connections do not count"
            expect_failing(node, "clients", "maxclients is reached")


def clients_are_paused(_):
    with lone_node() as (node, connection):
        connection.ask("CLIENT", "PAUSE", 600_000, "WRITE")
        expect(node, 200, "ok, but writes are paused", "redraft_clients_paused 1", "Writes are paused")
        connection.ask("CLIENT", "PAUSE", 600_000, "ALL")
        expect_failing(node, "read", "All clients are paused")
        connection.ask("CLIENT", "UNPAUSE")


def replicas_are_too_few(_):
    with lone_node() as (node, connection):
        connection.ask("CONFIG", "SET", "min-replicas-to-write", 1)
        expect(node, 503, "[-]writes failed", 'redraft_writes_refused{reason="min-replicas"} 1', "fewer replicas")
        connection.ask("CONFIG", "SET", "min-replicas-to-write", 0)


def script_is_busy(_):
    with lone_node("--busy-reply-threshold", 50) as (node, connection):
        connection.send("EVAL", "while true do end", 0)
        expect(node, 503, "[-]read failed: BUSY", "redis_up 0", "This node is busy")
        with node.connect() as other:
            other.ask("SCRIPT", "KILL")


def source_is_down(_):
    with lone_node() as (node, connection):
        source = RedisServer("--repl-diskless-sync-delay", "0")
        connection.ask("REPLICAOF", "127.0.0.1", source.port)
        expect_failing(node, "replicaof", "link to the source Redis is not up")
        with source:
            expect_ready(node)
        expect(node, 200, "read-only replica", "redraft_source_link_up 0", "link to the source Redis is not up")


def disk_is_stalled(_):
    with contextlib.closing(SyncGate()) as gate, lone_node(environments=[gate.environment]) as (node, connection):
        gate.hold()
        try:
            connection.send("SET", "key", "value")
            expect_failing(node, "disk", "disk is stalled")
        finally:
            gate.release()


def certificate_has_expired(directory):
    authority = Authority(directory)
    authority.sign("server", days=-1)
    authority.sign("renewed")
    with with_http(SecureCluster(authority, 1, ["--tls-auto-reload-interval", 1])) as cluster:
        node = cluster.nodes[0]
        expect_failing(node, "tls", "tls-cert-file has expired")
        shutil.copy(authority.certificate("renewed"), authority.certificate("server"))
        expect(node, 503, "has expired", "redraft_tls_reload_failed 1", "could not be loaded")
        shutil.copy(authority.key("renewed"), authority.key("server"))
        expect(node, 200, "check passed", "redraft_tls_reload_failed 0", "")


def node_has_not_joined(directory):
    port, http_port = free_ports(2)
    node = Process(directory / "node", port, [SERVER, "--port", port, "--bind", "127.0.0.1", "--dir",
                                              directory / "node", "--join", "wait", "--http-port", http_port])
    node.http_port = http_port
    node.start()
    try:
        expect_failing(node, "member", "is joining")
    finally:
        node.stop()


def proxy_cannot_reach_the_leader(directory):
    authority = Authority(directory)
    authority.sign("server")
    cluster = with_http(SecureCluster(authority, options=["--tls-cluster", "yes"]))
    for node, port in zip(cluster.nodes, free_ports(3)):
        node.command += ["--proxy-port", str(port)]
    other, both = Authority(directory, "other"), directory / "both.crt"
    both.write_text(authority.certificate().read_text() + other.certificate().read_text())
    with cluster, cluster.connect() as leader:
        follower = cluster.followers()[0]

        def serve_with(name):
            leader.ask("CONFIG", "SET", "tls-cert-file", authority.certificate(name),
                       "tls-key-file", authority.key(name))
            with follower.connect() as connection:  # a reload makes its proxy port try a new connection
                connection.ask("CONFIG", "SET", "tls-ca-cert-file", authority.certificate())
        leader.ask("CONFIG", "SET", "tls-ca-cert-file", both, "tls-client-cert-file", authority.certificate("server"),
                   "tls-client-key-file", authority.key("server"))
        serve_with(other.sign("untrusted"))
        expect_failing(follower, "proxy", "certificate verify failed")
        serve_with("server")
        expect_ready(follower)


def node_is_removed_and_quorum_is_lost(_):
    with with_http(Cluster(short_timeout=True)) as cluster:
        leader, (removed, other) = cluster.wait_leader(), cluster.followers()
        with removed.connect() as connection:
            name = connection.info("raft")["raft_node_id"]
        with leader.connect() as connection:
            connection.ask("CLUSTER", "FORGET", name)
        expect_failing(removed, "member", "was removed")
        other.kill()
        expect_failing(leader, "leader", "There is no leader")


class States(unittest.TestCase):
    def new_directory(self):
        return Path(self.enterContext(tempfile.TemporaryDirectory(prefix="states-")))

    def test_each_state_is_reported(self):
        """The cases mostly wait for the page's next sample, so they run side by side."""
        cases = (maxmemory_is_reached, maxclients_is_reached, clients_are_paused, script_is_busy, source_is_down,
                 disk_is_stalled, certificate_has_expired, node_has_not_joined, proxy_cannot_reach_the_leader,
                 node_is_removed_and_quorum_is_lost, replicas_are_too_few)
        with ThreadPoolExecutor(len(cases)) as pool:
            for case, result in [(case, pool.submit(case, self.new_directory())) for case in cases]:
                with self.subTest(case.__name__):
                    result.result()

    def test_full_disk_is_reported(self):
        disk = self.new_directory()
        mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", disk], capture_output=True)
        if mounted.returncode != 0:
            self.skipTest(f"cannot mount a tmpfs: {mounted.stderr.decode()}")
        self.addCleanup(subprocess.run, ["umount", "-l", disk])
        options = ("--log-segment-size", "4mb", "--disk-reserve", "2mb")
        with lone_node(*options, directories=[disk / "data"]) as (node, connection):
            def fill():
                """Also takes the space that the node frees by compacting its log."""
                with contextlib.suppress(OSError), open(disk / "filler", "ab", buffering=0) as filler:
                    filler.write(bytes(32 << 20))
                connection.call("SET", "key", "x" * 2_000_000)
            expect_failing(node, "writes", "disk is full", keep_state=fill)
            wait_for(lambda: fill() or connection.info("persistence")["aof_last_write_status"] == "err", "INFO")
            (disk / "filler").unlink()


if __name__ == "__main__":
    unittest.main()
