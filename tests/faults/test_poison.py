"""Commands that crash the nodes which apply them, with real processes that are restarted as a service manager would
(docs/operate/poison-commands.md)."""

import contextlib
import re
import signal
import unittest
import urllib.error
import urllib.request

from cluster import Cluster, Proxied, free_ports, wait_for
from damage import said, tool
from faults.supervisor import Repeating, Supervisor
from resp import Closed, Connection, command

RECOVERY_BOUND = 120  # seconds; generous, for a busy machine


class Writer(Repeating):
    """Adds numbers to a set through the proxy ports, and remembers those that were acknowledged."""

    def __init__(self, cluster):
        super().__init__()
        self.ports, self.sent, self.acknowledged = [node.proxy_port for node in cluster.nodes], 0, set()

    def step(self):
        self.sent += 1
        with contextlib.suppress(OSError, Closed), Connection(self.ports[self.sent % 3], timeout=1) as connection:
            if not connection.call("SADD", "numbers", self.sent).is_error:
                self.acknowledged.add(str(self.sent).encode())


def raft_info(node):
    with node.connect(timeout=2) as connection:
        return connection.info("raft")


def send_poison(cluster, *requests):
    with cluster.connect() as connection, contextlib.suppress(OSError, Closed):
        connection.send_raw(b"".join(command(*request) for request in requests))
        return [connection.read().plain() for _ in requests]
    return None


def transaction(*options):
    return [("MULTI",), ("SET", "inside", 1), ("DEBUG", "POISON", *options), ("EXEC",)]


def wait_recovered(cluster, skipped):
    def recovered():
        infos = [raft_info(node) for node in cluster.nodes]
        return all((info["raft_halted"], info["raft_skipped_commands"]) == ("0", str(skipped)) for info in infos)
    wait_for(recovered, "recovery", RECOVERY_BOUND)
    cluster.wait_leader(RECOVERY_BOUND)


def wait_halted(nodes, waits_for):
    wait_for(lambda: all(raft_info(node).get("raft_halted_waits_for") == waits_for for node in nodes),
             f"halt that waits for {waits_for}", RECOVERY_BOUND)


def http_get(port, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=20) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


class Poison(unittest.TestCase):
    def assert_restarts_cleanly(self, cluster):
        digest = cluster.wait_equal()
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        self.assertEqual(cluster.wait_equal(), digest)

    def test_each_kind_of_crash_is_survived_without_an_operator(self):
        kinds = {"ABORT": signal.SIGABRT, "SEGV": signal.SIGSEGV, "KILL": signal.SIGKILL}
        with Proxied(3, short_timeout=True) as cluster:
            with Writer(cluster) as writer:
                for count, (kind, number) in enumerate(kinds.items(), 1):
                    wait_for(lambda before=len(writer.acknowledged): len(writer.acknowledged) > before + 10, "writes")
                    with Supervisor(cluster.nodes) as supervisor:
                        self.assertIsNone(send_poison(cluster, ("DEBUG", "POISON", kind)))
                        wait_recovered(cluster, count)
                    self.assertEqual(set(supervisor.statuses), {-number})
                    self.assertLessEqual(supervisor.statuses[-number], 6)
            with cluster.connect() as connection:
                self.assertLessEqual(writer.acknowledged, set(connection.ask("SMEMBERS", "numbers")))
                self.assertRegex(connection.call("debug", "POISON", "KILL").value, b"^POISON The same command")
            for node in cluster.nodes:
                files = wait_for(lambda: len(found := list(node.directory.glob("skipped-*.resp"))) == 3 and found,
                                 "files of the skipped commands")
                self.assertEqual({path.read_bytes() for path in files},
                                 {command("DEBUG", "POISON", kind) for kind in kinds})
            logs = "".join(node.log.read_text(errors="replace") for node in cluster.nodes)
            self.assertRegex(logs, r"crashed by SIGSEGV\nApplying the command 'debug\|poison' at log index \d+, "
                                   r"position \d+\nStack trace:\n(.*\n)*.*StateMachine")
            self.assertRegex(logs, r"crashed by SIGABRT\nReason: broken invariant at .*DEBUG POISON ABORT")
            self.assert_restarts_cleanly(cluster)

    def test_nodes_recover_from_the_snapshot_of_a_survivor(self):
        with Cluster(3, short_timeout=True) as cluster:
            survivor = cluster.followers()[0]
            with cluster.connect() as connection:
                connection.ask("DEBUG", "POPULATE", 20000, "key", 200)
            with Supervisor(cluster.nodes):
                send_poison(cluster, *transaction("SEGV", "SPARE", cluster.nodes.index(survivor) + 1))
                victims = [node for node in cluster.nodes if node is not survivor]
                wait_for(lambda: all(said(node, "no longer halted") for node in victims), "recovery", RECOVERY_BOUND)
                wait_recovered(cluster, 0)
            with cluster.connect() as connection:
                self.assertEqual(connection.ask("GET", "inside"), b"1")
                self.assertEqual(connection.ask("DBSIZE"), 20001)
            self.assert_restarts_cleanly(cluster)

    def test_an_acknowledged_command_needs_the_operator_and_a_restore_skips_it_too(self):
        cluster = Cluster(3, short_timeout=True)
        first, archive, http_port = cluster.nodes[0], cluster.directory / "archive", free_ports(1)[0]
        first.command += ["--archive-dir", str(archive), "--archive-interval", "1", "--http-port", str(http_port)]
        with cluster:
            self.assertEqual(send_poison(cluster, *transaction("ABORT", "ON-REPLAY"))[-1], [b"OK", b"OK"])
            with cluster.connect() as connection:
                connection.ask("SET", "after", 1)
                before_decision = connection.info("raft")["raft_applied_index"]
            cluster.wait_equal()
            for node in cluster.nodes:
                node.kill()
            with Supervisor(cluster.nodes):
                wait_halted(cluster.nodes, "operator")
            self.assert_halt_is_reported(first, http_port)

            with cluster.nodes[1].connect(timeout=30) as connection:
                self.assertRegex(connection.call("GET", "after").value, b"^CLUSTERDOWN .* may have been acknowledged")
                shown = connection.ask("CLUSTER", "POISON", "SHOW").decode()
                self.assertIn("MULTI; SET inside 1; DEBUG POISON ABORT ON-REPLAY; EXEC", shown)
                self.assertIn(b"is lost", connection.ask(*re.search("To skip it: (.*)", shown)[1].split()))
            wait_recovered(cluster, 1)
            with cluster.connect() as connection:
                self.assertEqual(connection.ask("MGET", "after", "inside"), [b"1", None])
            wait_for(lambda: "redraft_refused_commands 1" in http_get(http_port, "/metrics")[1], "the alert's metric")
            cluster.wait_equal()
            first.wait_archived()
            for target in ((), ("--to-index", before_decision)):
                self.assert_restored_without_poison(archive, target)
            self.assert_restarts_cleanly(cluster)

    def assert_halt_is_reported(self, node, http_port):
        self.assertEqual(raft_info(node)["raft_halted_command"], "exec")
        self.assertTrue(said(node, "This node is halted: the command 'exec' at log index"))
        status, text = http_get(http_port, "/readyz")
        self.assertEqual(status, 503)
        self.assertIn("apply failed: halted before log index", text)
        self.assertIn("\nredraft_halted 1\n", http_get(http_port, "/metrics")[1])
        wait_for(lambda: "CLUSTER POISON SHOW" in http_get(http_port, "/status.json")[1], "advice on the status page")

    def assert_restored_without_poison(self, archive, target):
        restored = Cluster(1)
        status, output = tool("--restore", archive, "--dir", restored.nodes[0].directory, *target)
        self.assertEqual(status, 0, output)
        with restored, restored.connect() as connection:
            self.assertEqual(connection.ask("MGET", "after", "inside"), [b"1", None])

    def test_a_clean_restart_tries_the_command_once_more(self):
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            send_poison(cluster, *transaction("KILL", "ON-REPLAY"))
            node.kill()
            with Supervisor(cluster.nodes):
                wait_halted(cluster.nodes, "operator")
            self.assertEqual(node.stop(), 0)
            with Supervisor(cluster.nodes) as supervisor:
                wait_halted(cluster.nodes, "operator")
            self.assertEqual(supervisor.statuses, {0: 1, -signal.SIGKILL: 1})

    def test_debug_poison_needs_enable_debug_command(self):
        with Cluster(1, options=("--enable-debug-command", "no")) as cluster:
            replies = send_poison(cluster, ("DEBUG", "POISON", "ABORT"), *transaction("ABORT"))
            self.assertRegex(replies[0].value, b"DEBUG command not allowed")
            self.assertRegex(replies[-1].value, b"^EXECABORT")


if __name__ == "__main__":
    unittest.main()
