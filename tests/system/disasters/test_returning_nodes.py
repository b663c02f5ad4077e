"""The majority of a single group returns with its data after one node was recovered or restored."""

import shutil
import signal

from cluster import ADMIN, Process, SERVER, free_ports, wait_for
from degraded.hosts import throttle
from disasters.test_recover import SMALL, voters, wait_until_applied, wait_until_leaderless
from shards.routing import Movable, pipeline
from shards.sharded import ask, call
from shards.test_backup import WithTools
from shards.test_identity import assert_proxy_names_fence, empty, info, wait_for_state


def token_of_write(node, value):
    with node.connect(timeout=30) as connection:
        written, token = pipeline(connection, [("SET", "key", value), ("CLIENT", "LASTINDEX")])
    return not written.is_error and token.plain()


class ReturningNodes(WithTools):
    def setUp(self):
        self.cluster = self.enterContext(Movable(0, options=SMALL, short_timeout=True, proxy=True))
        self.group = self.cluster.start_group(3)
        leader = self.cluster.leader(self.group)
        ask(leader, "SET", "key", "old")
        wait_until_applied(self.group)
        self.survivor = next(node for node in self.group if node is not leader)
        self.others = [node for node in self.group if node is not self.survivor]

    def assert_others_never_serve(self):
        """Asks them until both are fenced, and once more."""
        def both_refuse():
            are_fenced = all(info(node).get("raft_shard_state") == "superseded" for node in self.others)
            for node in self.others:
                self.assertRegex(str(call(node, "GET", "key")), "^-")
                self.assertRegex(str(call(node, "SET", "key", "stale")), "^-")
            return are_fenced
        wait_for(both_refuse, "fence", 60)
        self.assertEqual(ask(self.survivor, "GET", "key"), b"new")

    def test_they_stop_for_good_and_join_when_recover_is_run_again(self):
        self.survivor.stop()
        for number in range(20):
            lost_token = token_of_write(self.cluster.leader(self.others), number)
        for node in self.others:
            node.kill()
        self.survivor.start()
        self.survivor.wait_ready(60)
        self.admin(self.survivor, "--timeout", 2, "recover", status=1)  # it waits for the other two
        self.assertGreater(token_of_write(self.survivor, "new"), lost_token)
        for node in self.others:
            node.start()
        self.assert_others_never_serve()
        for node in self.others:
            assert_proxy_names_fence(self, node)
        self.assertIn("has replaced it", self.admin(self.others[0], "status", status=2))
        self.assertNotIn("mismatch", self.admin(self.survivor, "status"))

        self.survivor.stop()
        for node in self.others:
            node.stop()
            node.start()
            wait_for_state(node, "superseded")
        self.survivor.start()
        self.cluster.leader([self.survivor])
        self.admin(self.survivor, "--timeout", 120, "recover")
        self.assertEqual([voters(self.survivor), self.cluster.call("GET", "key")], [3, b"new"])

    def test_a_paused_leader_stops_before_it_answers(self):
        for node in self.others:
            node.signal(signal.SIGSTOP)
        wait_until_leaderless(self.survivor)
        self.survivor.stop()
        self.tool("--recover", self.survivor.directory, "--yes-abandon-the-lost-majority")
        self.survivor.start()
        wait_for(lambda: token_of_write(self.survivor, "new"), "write", 60)
        wait_for(lambda: int(info(self.survivor, "server")["uptime_in_seconds"]) >= 3, "pause of three seconds")
        for node in self.others:
            node.signal(signal.SIGCONT)
        self.assert_others_never_serve()

    def test_their_leader_does_not_overrule_a_survivor_that_restarts_after_it_has_served(self):
        """A part of the survivor's log says that it may be overruled. A large user makes that part slow to replay."""
        patterns = [f"~key{number}" for number in range(4000)]
        for node in self.group:
            node.kill()
        self.tool("--recover", self.survivor.directory, "--yes-abandon-the-lost-majority")
        self.survivor.start()
        self.cluster.leader([self.survivor])
        for _ in range(50):
            ask(self.survivor, "ACL", "SETUSER", "large", "reset", *patterns)
        wait_for(lambda: token_of_write(self.survivor, "new"), "write", 60)
        self.survivor.kill()
        for node in self.others:
            node.start()
        self.cluster.leader(self.others)
        self.survivor.start()
        with throttle(self.survivor, 5):
            wait_for(lambda: info(self.others[0]).get("raft_shard_state") == "superseded", "fence", 120)
        self.assert_others_never_serve()

    def test_they_stop_for_a_restored_cluster_at_the_address_of_a_member(self):
        backup = self.cluster.directory / "backup.file"
        self.admin(self.survivor, "backup", backup)
        for node in self.others:
            node.kill()
        empty(self.survivor)
        self.tool("restore", backup, "--dir", self.survivor.directory, "--node-id", self.group.index(self.survivor) + 1,
                  program=ADMIN)
        self.survivor.start()
        wait_for(lambda: token_of_write(self.survivor, "new"), "write", 60)
        for node in self.others:
            node.start()
        self.assert_others_never_serve()

    def test_a_group_with_a_leader_outlives_a_mistaken_recovery_and_a_copy(self):
        self.survivor.stop()
        port, = free_ports(1)
        directory = shutil.copytree(self.survivor.directory, self.cluster.directory / f"port{port}")
        copy = Process(directory, port, [SERVER, "--port", port, "--bind", "127.0.0.1", "--dir", directory, *SMALL])
        self.cluster.started.append(copy)
        for node in self.survivor, copy:
            self.tool("--yes", "recover", node.directory, program=ADMIN)
            node.start()
        wait_for_state(self.survivor, "overruled")
        self.assertRegex(call(self.survivor, "GET", "key"), "^-CLUSTERDOWN .* still has a leader")
        assert_proxy_names_fence(self, self.survivor)
        wait_for(lambda: token_of_write(copy, "in the copy"), "write", 60)
        self.assertEqual(ask(self.cluster.leader(self.others), "GET", "key"), b"old")
        empty(self.survivor)
        self.survivor.start()
        wait_for(lambda: voters(self.survivor) == 3, "return of the node", 60)
