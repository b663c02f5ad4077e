"""redraft-admin, the HTTP port and the placement of leaders in clusters with several shards."""

import json
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from admin import admin_tool as admin
from cluster import PEER_PORT_OFFSET, Cluster, free_ports, wait_for
from http_port import get
from shards.sharded import NO_SLOTS, Sharded, ask, call


def address(node):
    return f"127.0.0.1:{node.port}"


def column(result, name):
    return [shard[name] for shard in result["shards"]]


def problems(result):
    return "\n".join(problem["what"] for problem in result["problems"])


def refusal(node, *words):
    return admin.ask(*words, at=node, status=1)["error"]


def own_locks(node):
    with node.connect() as connection:
        info = connection.info("shards")
    return int(dict(part.split("=") for part in info["shard" + info["shard_id"]].split(","))["locks"])


class Resharding(unittest.TestCase):
    def test_a_cluster_grows_and_shrinks(self):
        with Sharded(0) as cluster:
            first, = cluster.start_group(1, "--cluster-enabled", "yes")
            second, third, other = (cluster.start_group(1, *options)[0] for options in (NO_SLOTS, NO_SLOTS, ()))
            ask(other, "SET", "foreign", "key")
            self.assertEqual(admin.ask("shard", "list", at=first)["shards"], [])
            self.assertIn("not sharded", refusal(first, "shard", "rebalance"))
            # The empty cluster would join the one that has a key.
            self.assertIn("initial-slots none", refusal(first, "shard", "add", address(other), "-y"))
            self.assertIn("--yes", refusal(first, "shard", "add", address(second)))
            ask(first, "DEBUG", "POPULATE", 1000)
            for node in (second, third, third):
                added = admin.ask("shard", "add", address(node), "-y", at=first)
            self.assertEqual(column(added, "slots"), [16384, 0, 0])
            self.assertIn("Shard 3 has no slots", problems(admin.ask("status", at=first)))

            for weights, status in (("2", 64), ("2=x", 64), ("2=1,2=2", 64), ("9=1", 1), ("1=0,2=0,3=0", 1)):
                admin.ask("shard", "rebalance", "--weight", weights, at=first, status=status)
            balanced = admin.ask("shard", "rebalance", "--weight", "3=2", at=second)
            self.assertEqual((balanced["moved_slots"], column(balanced, "slots")), (12288, [4096, 4096, 8192]))
            self.assertEqual(sum(column(balanced, "keys")), 1000)

            self.assertIn("without --force", refusal(first, "shard", "remove", 1, "--force"))
            self.assertIn("--yes", refusal(first, "shard", "remove", 1))
            left = admin.ask("shard", "remove", 1, "-y", at=first)
            self.assertEqual((column(left, "id"), column(left, "slots")), ([2, 3], [8192, 8192]))
            self.assertEqual(sum(column(left, "keys")), 1000)

            third.kill()
            self.assertIn("Shard 3: No node answers", problems(admin.ask("status", at=second, status=2)))
            self.assertIn("no leader", refusal(second, "shard", "rebalance"))
            self.assertIn("--force", refusal(second, "shard", "remove", 3, "-y"))
            self.assertEqual(column(admin.ask("shard", "remove", 3, "--force", "-y", at=second), "id"), [2])
            self.assertIn("No shard serves 8192 slots", problems(admin.ask("status", at=second, status=2)))
            self.assertIn("last shard", refusal(second, "shard", "remove", 2, "-y"))

    def test_free_slots_are_found_with_the_permissions_that_release_0_4_0_needed(self):
        with Sharded(3, 1) as cluster:
            first, _, third = cluster.nodes
            ask(first, "ACL", "SETUSER", "operator", "on", ">password", "+@all", "-cluster|shards")
            third.kill()
            wait_for(lambda: admin.ask("shard", "remove", 3, "--force", "-y", at=first, status=None)["ok"], "removal")
            balanced = admin.ask("shard", "rebalance", "--user", "operator", "-a", "password", "-y", at=first)
            self.assertEqual(column(balanced, "slots"), [8192, 8192])

    def test_a_running_move_is_shown_and_a_cancelled_one_is_an_error(self):
        with Sharded(1) as cluster:
            first, second = cluster.nodes[0], cluster.add_shard()[0]
            ask(first, "DEBUG", "POPULATE", 2000, "key", 1000)
            ask(first, "CONFIG", "SET", "slot-migration-rate", 1000)
            self.assertIn("The moves continue", refusal(first, "shard", "rebalance", "--timeout", 0))
            self.assertIn("Shard 1 is moving slots to shard 2", problems(admin.ask("status", at=second)))
            words = admin.command(("shard", "rebalance"), second)
            with subprocess.Popen(words, stderr=subprocess.PIPE, text=True) as tool:
                self.assertIn("already running", tool.stderr.readline())
                ask(first, "CLUSTER", "CANCELSLOTMIGRATIONS")
                self.assertIn("was cancelled", tool.stderr.read())
            self.assertEqual(tool.returncode, 1)


class Monitoring(unittest.TestCase):
    def test_a_new_shard_is_ready_only_while_it_is_in_the_cluster(self):
        with Sharded(0) as cluster:
            first_port, second_port = free_ports(2)
            first, = cluster.start_group(1, "--cluster-enabled", "yes", "--http-port", first_port)
            self.assertEqual(first.stop(), 0)
            second, = cluster.start_group(1, *NO_SLOTS, "--meet", address(first), "--http-port", second_port)
            first.http_port, second.http_port = first_port, second_port
            wait_for(lambda: get(second, "/readyz?exclude=shard")[0] == 200, "leader")
            self.assertIn("[-]shard failed: this group has not joined", get(second, "/readyz")[1])
            self.assertIn("has not joined the other shards", problems(admin.ask("status", at=second, status=1)))

            # A group that meets itself waits for no other.
            second.signal(signal.SIGSTOP)
            first.command += ["--meet", address(first)]
            first.start()
            wait_for(lambda: get(first, "/readyz")[0] == 200, "ready first shard")
            second.signal(signal.SIGCONT)
            wait_for(lambda: get(second, "/readyz")[0] == 200, "ready new shard")
            cluster.wait_agreed()

            admin.ask("shard", "remove", 2, "-y", at=first)
            wait_for(lambda: "[-]shard failed: this shard has left" in get(second, "/readyz")[1], "unready shard")
            self.assertEqual(get(first, "/readyz")[0], 200)

    def test_a_stuck_lock_and_its_holder_are_reported(self):
        with Sharded(0) as cluster:
            port, = free_ports(1)
            participant, = cluster.start_group(1, "--cluster-enabled", "yes", "--http-port", port)
            participant.http_port = port
            coordinator, slow = (cluster.add_shard()[0] for _ in range(2))
            admin.ask("shard", "rebalance", at=participant)
            key_of = {cluster.owner(key): key for key in "abcdefgh"}
            ask(slow, "SET", key_of[slow], "value")

            def status():
                return json.loads(get(participant, "/status.json")[1])
            wait_for(lambda: column(status(), "keys") == [0, 0, 1] and not status()["problems"], "reports")

            def freeze_with_lock():
                coordinator.signal(signal.SIGCONT)
                slow.signal(signal.SIGCONT)
                with coordinator.connect() as client:
                    keys = [key_of[node] for node in (coordinator, participant, slow)]
                    client.ask("DEL", *keys)
                    slow.signal(signal.SIGSTOP)  # a coordinator that knew of the failure would take no lock
                    client.send("DEL", *keys)
                    wait_for(lambda: own_locks(participant), "lock")
                    coordinator.signal(signal.SIGSTOP)
                return own_locks(participant)
            wait_for(freeze_with_lock, "lock that stays")
            slow.kill()
            wait_for(lambda: "Shard 2 has held a lock on shard 1" in problems(status()), "warning")
            self.assertEqual(get(participant, "/readyz")[0], 200)
            page = get(participant, "/metrics")[1]
            self.assertIn('redraft_shard_locks{shard="1"} 1\n', page)
            if shutil.which("promtool"):
                subprocess.run(["promtool", "check", "metrics"], input=page, text=True, check=True)
            found = problems(admin.ask("status", "-t", 1, at=participant, status=2))
            self.assertIn("Shard 2 has held a lock on shard 1", found)
            self.assertNotIn("Shard 1:", found)
            wait_for(lambda: "Shard 3 has had no reachable leader" in problems(status()), "silent shard")
            coordinator.signal(signal.SIGCONT)
            slow.start()
            wait_for(lambda: not status()["problems"], "recovery")


class Operation(unittest.TestCase):
    def test_leaders_spread_over_machines_and_avoid_a_drained_one(self):
        with Sharded(3, 3) as cluster:
            def machines():
                return [group.index(cluster.leader(group)) for group in cluster.groups]
            first = cluster.nodes[0]
            for group in cluster.groups:
                admin.ask("leader", "transfer", address(group[0]), at=first)
            self.assertEqual(machines(), [0, 0, 0])
            for group in cluster.groups:
                for machine, node in enumerate(group):
                    ask(node, "CONFIG", "SET", "machine-name", f"machine{machine}")
            wait_for(lambda: sorted(machines()) == [0, 1, 2], "spread leaders", 60)

            for shard in (1, 2, 3):
                admin.ask("drain", 1, "--shard", shard, at=first)
            self.assertNotIn(0, machines())
            self.assertEqual(ask(cluster.groups[2][0], "CONFIG", "GET", "leader-spread"), [b"leader-spread", b"no"])
            self.assertIn("The shards are: 1, 2, 3", refusal(first, "member", "list", "--shard", 4))

    def test_a_rolling_restart_with_tls_and_a_user(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        admin.ask("cert", "create", "--dir", directory, "node")
        files = {"cert": directory / "node.crt", "key": directory / "node.key", "ca-cert": directory / "ca.crt"}
        options = ["--tls-cluster", "yes", "--cluster-secret", "secret", "--feature-level-max", 6,
                   *(word for name, path in files.items() for word in (f"--tls-{name}-file", path))]
        with Sharded(2, 3, options) as cluster:
            ask(cluster.nodes[0], "ACL", "SETUSER", "operator", "on", ">password", "+@all", "~*")
            proxy_port, *tls_ports = free_ports(len(cluster.nodes) + 1)
            # The proxy connects to the leaders' TLS ports, so its node restarts last.
            cluster.nodes[0].command += ["--tls-proxy-port", str(proxy_port)]
            for number, (node, port) in enumerate(zip(cluster.nodes[::-1], tls_ports[::-1])):
                self.assertEqual(node.stop(), 0)
                node.command += ["--tls-port", str(port)]
                node.start()
                wait_for(lambda: admin.ask("status", at=node, status=None)["ok"], "healthy cluster")
                self.assertEqual(cluster.call("MSET", "a", number, "b", number), b"OK")
            self.assertEqual(cluster.call("MGET", "a", "b"), [b"5", b"5"])
            ask(cluster.nodes[0], "ACL", "SETUSER", "default", "off")
            # A follower applies the change after its leader has confirmed it.
            wait_for(lambda: str(call(cluster.nodes[-1], "PING")).startswith("-NOAUTH"), "refused login")

            def secure(*words, status=0):
                return admin.ask(*words, "-p", tls_ports[0], "--tls", "--cacert", files["ca-cert"],
                                 "--cert", files["cert"], "--key", files["key"], "--user", "operator", "-a", "password",
                                 status=status)
            nodes = wait_for(lambda: (status := secure("status", status=None))["ok"] and status["nodes"], "TLS ports")
            self.assertEqual([(node["shard"], node["address"]) for node in nodes],
                             [(1 + i // 3, f"127.0.0.1:{port}") for i, port in enumerate(tls_ports)])
            self.assertEqual([node["feature_level_max"] for node in secure("upgrade", "status")["nodes"]], [6] * 6)
            secure("upgrade", "finalize", "--yes")
            self.assertEqual([node["feature_level_max"] for node in secure("upgrade", "status")["nodes"]], [0] * 6)
            secure("report", directory / "report")
            self.assertIn("Node 3 of shard 2", (directory / "report").read_text())

            def proxied(*words, password="password"):
                client = ["redis-cli", "-p", proxy_port, "--tls", "--cacert", files["ca-cert"], "--cert", files["cert"],
                          "--key", files["key"], "--user", "operator", "--pass", password, "--no-auth-warning", *words]
                return subprocess.check_output([str(word) for word in client], text=True, timeout=60).split()
            self.assertEqual(proxied("GET", "a", password="wrong")[0], "NOAUTH")
            self.assertEqual(proxied("MSET", "a", "A", "b", "B"), ["OK"])
            self.assertEqual(proxied("GET", "a") + proxied("GET", "b") + proxied("DBSIZE"), ["A", "B", "2"])

            new_port, = free_ports(1)
            new, = cluster.start_group(1, *NO_SLOTS, "--tls-port", new_port)
            new_address = f"127.0.0.1:{new_port}@{new.port + PEER_PORT_OFFSET}"
            self.assertEqual(column(secure("shard", "add", new_address, "-y"), "slots"), [8192, 8192, 0])
            self.assertEqual(sorted(column(secure("shard", "rebalance"), "slots")), [5461, 5461, 5462])
            self.assertEqual(column(secure("shard", "remove", 2, "-y"), "slots"), [8192, 8192])
            self.assertEqual(proxied("MGET", "a", "b"), ["A", "B"])


class Check(unittest.TestCase):
    def check(self, cluster, *commands):
        """Runs `shard check` while the commands are sent to the leader, and returns its result."""
        words = admin.command(("shard", "check", "--json", "--seconds", 600), cluster.nodes[0])
        with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as tool:
            try:
                self.assertIn("Watching", tool.stderr.readline())
                with cluster.connect() as client:
                    for command in commands:
                        client.ask(*command)
            finally:
                tool.send_signal(signal.SIGINT)
            result = json.load(tool.stdout)
        self.assertEqual(tool.returncode, 1 if result["obstacles"] else 0)
        return result

    def test_the_check_finds_what_shards_would_refuse(self):
        script = "return redis.call('INCR', ARGV[1])"
        with Cluster(3, ("--cross-shard-max-bytes", "10000")) as cluster:
            odd = b'a"\\\n\xff'
            harmless = self.check(cluster, ("MSET", "big", "x" * 20000, "small", 1),
                                  ("EVAL", script, 1, "{q}", "{q}:1"), ("EVAL", script, 2, "k", odd, odd),
                                  ("MULTI",), ("INCR", "m"), ("INCR", "n"), ("EXEC",),
                                  ("SORT", "{l}", "BY", "{l}:*", "GET", "#", "STORE", "{l}by"), ("DBSIZE",))
            self.assertEqual((harmless["obstacles"], harmless["cross_slot_commands"]), ([], 3))

            with cluster.connect() as client:
                digest = client.ask("SCRIPT", "LOAD", script).decode()
            found = self.check(cluster, ("EVAL", script, 1, "queue", "job:1"), ("EVALSHA", digest, 0, "job:2"),
                               ("EVAL", "return redis.call('KEYS', '*')", 0), ("SORT", "list", "BY", "weight:*"),
                               ("MULTI",), ("INCR", "n"), ("DBSIZE",), ("EXEC",), ("MGET", "small", "big"),
                               ("MIGRATE", "127.0.0.1", cluster.nodes[0].port, "", 0, 1000, "KEYS", "none1", "none2"))
            expected = ((f"{digest} uses undeclared keys", 2, "job:1"), ("calls keys", 1, ""), ("SORT", 1, "weight:*"),
                        ("keys and dbsize", 1, ""), ("cross-shard-max-bytes", 1, "big"), ("MIGRATE", 1, "none1"))
            for words, count, example in expected:
                self.assertEqual([(one["count"], one["example"]) for one in found["obstacles"] if words in one["what"]],
                                 [(count, example)], words)
            self.assertEqual(len(found["obstacles"]), len(expected))

            ask(cluster.nodes[1], "CONFIG", "SET", "cluster-follower-slots", "yes")
            self.assertIn("node 2 has cluster-follower-slots", self.check(cluster)["obstacles"][0]["what"])
