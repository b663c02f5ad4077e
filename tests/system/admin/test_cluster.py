"""status, report and the commands that change the members or the leader."""

import json
import os
import random
import signal
import unittest

from admin.admin_tool import ask, on_terminal, run
from cluster import Cluster, Growing, Proxied, wait_for
from recorder import Recording

STEPS = 200 if os.environ.get("REDRAFT_LONG") else 25


def roles(result):
    return {one["id"]: one["role"] for one in result.get("nodes") or result["members"]}


def id_of(node):
    with node.connect() as connection:
        return int(connection.info("raft")["raft_node_id"])


class Status(unittest.TestCase):
    def test_healthy_degraded_and_unavailable(self):
        with Proxied(options=["--availability-zone", "north"], short_timeout=True) as cluster:
            leader, (first, second) = cluster.wait_leader(), cluster.followers()
            expected = {id_of(node): "leader" if node is leader else "follower" for node in cluster.nodes}
            for port in (leader.port, first.port, second.proxy_port):
                status = ask("-p", port, "status")
                self.assertEqual((status["state"], roles(status), status["problems"]), ("healthy", expected, []))
            self.assertEqual({(one["zone"], one["archive"], one["memory_bytes"] > 0) for one in status["nodes"]},
                             {("north", "off", True)})
            with first.connect() as connection:
                connection.ask("SAVE")
            wait_for(lambda: " ago" in run("status", at=leader)[1], "the time of the snapshot")

            paused = id_of(first)
            first.signal(signal.SIGSTOP)
            status = ask("status", "-t", 1, at=second, status=1)
            self.assertRegex(status["problems"][0]["what"], f"^Node {paused} ")
            self.assertIn("would lose quorum", ask("drain", id_of(second), "-t", 1, at=second, status=1)["error"])
            self.assertIn("Cannot query", ask("status", "-t", 1, at=first, status=2)["error"])
            first.kill()
            second.kill()
            wait_for(lambda: "quorum is lost" in run("status", at=leader)[1], "lost quorum")
            self.assertEqual(ask("status", at=leader, status=2)["state"], "unavailable")
            self.assertEqual(len(ask("member", "list", at=leader)["members"]), 3)

    def test_a_cluster_that_is_not_bootstrapped_names_the_missing_node(self):
        cluster = Cluster(2)
        cluster.start = cluster.nodes[0].start
        with cluster:
            wait_for(lambda: "waits for node 2" in run("status", at=cluster.nodes[0])[1], "the reason")
            ask("status", at=cluster.nodes[0], status=2)
            ask("member", "list", at=cluster.nodes[0], status=1)

    def test_problems_of_a_single_node_name_it(self):
        with Cluster(2) as cluster:
            follower, = cluster.followers()
            with follower.connect() as connection:
                connection.ask("CLIENT", "PAUSE", 600_000, "WRITE")
            status, text = run("status", at=cluster.wait_leader())
            self.assertEqual(status, 1)
            self.assertIn(f"warning: Node {id_of(follower)}: Writes are paused by CLIENT PAUSE.\n  Wait for", text)

    def test_a_report_has_no_keys_values_or_secrets(self):
        secrets = ("--cluster-secret", "private-1", "--masterauth", "private-2", "--tls-key-file-pass", "private-3")
        with Cluster(2, [*secrets, "--slowlog-log-slower-than", 0]) as cluster, cluster.connect() as connection:
            connection.ask("CLIENT", "SETNAME", "private-4")
            connection.ask("HSET", "private-5", "private-6", "private-7")
            connection.call("EVAL", "return redis.error_reply('PRIVATE private-8')", 0)
            connection.call("private-9")
            connection.ask("CONFIG", "SET", "requirepass", "private-10", "maxmemory", 123456789)
            file = cluster.directory / "report"
            wait_for(lambda: run("status", "-a", "private-10", at=cluster.nodes[1])[0] == 0, "the password everywhere")
            ask("report", file, "-a", "private-10", at=cluster.nodes[1])
            text = file.read_text()
        self.assertNotIn("private", text.lower())
        for part in ("Node 2 at", "raft_role:leader", "maxmemory 123456789", "requirepass (hidden)", "hset with 3 arg"):
            self.assertIn(part, text)


class Changes(unittest.TestCase):
    def test_transfer_and_drain_in_every_mode(self):
        for options in ([], ["--cluster-enabled", "no"], ["--redirect-mode", "proxy"]):
            cluster = Cluster(options=options)
            cluster.start = lambda nodes=cluster.nodes: [node.start() for node in nodes]
            with self.subTest(options), cluster:
                at = cluster.nodes[2]
                wait_for(lambda: run("status", at=at)[0] == 0, "a healthy cluster")
                for target in (2, 3, 3, 1):
                    self.assertEqual(ask("leader", "transfer", target, at=at)["leader"], target)
                    self.assertEqual(roles(ask("status", at=at))[target], "leader")
                ask("drain", f"127.0.0.1:{cluster.nodes[0].port}", at=at)
                self.assertEqual(roles(ask("status", at=at, status=1))[1], "follower")
                self.assertIn("Node 1 is drained", ask("drain", 2, at=at, status=1)["error"])

    def test_a_preferred_leader_stays_drained(self):
        with Cluster() as cluster:
            leader, (other, _) = cluster.wait_leader(), cluster.followers()
            with leader.connect() as connection:
                connection.ask("CONFIG", "SET", "leader-priority", 5)
                self.assertIn("leader-priority", ask("leader", "transfer", at=other, status=1)["error"])
                ask("drain", id_of(leader), at=other)
                self.assertEqual(connection.ask("CONFIG", "GET", "leader-priority")[1], b"0")
            self.assertIsNot(cluster.wait_leader(), leader)

    def test_removal_asks_first(self):
        with Growing(1) as cluster:
            first, = cluster.nodes
            added = cluster.new_node("--join", "wait", *Cluster.sizes)
            cluster.nodes.append(added)
            wait_for(lambda: "is joining" in run("status", at=added)[1], "a waiting node")
            self.assertEqual(roles(ask("member", "add", f"127.0.0.1:{added.port}", at=first)),
                             {1: "leader", 2: "follower"})
            self.assertIn("--yes", ask("member", "remove", 1, at=first, status=1)["error"])
            self.assertEqual(on_terminal("member", "remove", 1, at=first, typed="\n")[0], 1)
            self.assertIn("not a member", ask("member", "remove", 9, "--yes", at=first, status=1)["error"])
            self.assertEqual(roles(ask("member", "list", at=added)), {1: "leader", 2: "follower"})
            status, shown = on_terminal("member", "remove", 1, at=first, typed="y\n")
            self.assertEqual(status, 0, shown)
            self.assertIn("removes node 1 for good", shown)
            self.assertEqual(roles(ask("member", "list", at=added)), {2: "leader"})
            self.assertIn("last voter", ask("member", "demote", 2, at=added, status=1)["error"])

    def test_generated_changes_agree_with_a_model_and_lose_no_write(self):
        """The model knows only who votes and who is down. A command succeeds exactly if it keeps a quorum."""
        generator, voters, down = random.Random(34), {1, 2, 3, 4}, set()

        def has_quorum(voting, absent):
            return 2 * len(voting - absent) > len(voting)

        cluster = self.enterContext(Cluster(4, short_timeout=True))
        with Recording(cluster) as recording:
            nodes = dict(enumerate(cluster.nodes, 1))
            for _ in range(STEPS):
                verb = generator.choice(("demote", "promote", "transfer", "drain", "crash"))
                id = generator.randint(1, 4)
                if verb == "crash" and id in down:
                    down.remove(id)
                    nodes[id].start()
                elif verb == "crash" and has_quorum(voters, down | {id}):
                    down.add(id)
                    nodes[id].kill()
                at = nodes[generator.choice(sorted(nodes.keys() - down))]

                def is_settled():
                    status = ask("status", at=at, status=None)
                    return status["state"] != "unavailable" and all(
                        (one["role"] != "down") == one["answered"] == (one["id"] not in down)
                        for one in status["nodes"])
                wait_for(is_settled, "a leader that knows who is down")
                if verb == "crash" or (verb == "promote" and id in down):
                    continue
                after = {"demote": voters - {id}, "promote": voters | {id}}.get(verb, voters)
                allowed = {"transfer": id in voters - down, "drain": has_quorum(voters, down | {id})}.get(
                    verb, has_quorum(after, down))
                words = {"transfer": ("leader", "transfer"), "drain": ("drain",)}.get(verb, ("member", verb))
                result = ask(*words, id, at=at, status=None)
                self.assertEqual(result["ok"], allowed, json.dumps([verb, id, sorted(voters), sorted(down), result]))
                voters = after if allowed else voters
                if verb == "drain" and allowed and id not in down:
                    nodes[id].kill()
                    nodes[id].start()
                    wait_for(is_settled, "the restart of the drained node")
                members = ask("member", "list", at=at)
                self.assertEqual({one["id"] for one in members["members"] if one["voter"]}, voters)
                recording.grow(10)
        self.assertEqual(recording.check(), [])
