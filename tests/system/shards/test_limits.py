"""Commands over shards and slot moves, where they meet limits, permissions, TLS and poison commands."""

import contextlib
import signal
import tempfile
import unittest

from cluster import wait_for
from resp import Closed
from shards.routing import Movable, RoutingClient, jobs_of, pipeline, slot_of, transaction
from shards.sharded import NO_SLOTS, ask, call, cluster_info
from tls.certificates import Authority

MEGABYTE = 1 << 20


class TwoShards(unittest.TestCase):
    """`here` is a key of the first shard, and `there` one of the second."""

    def start(self, size=1, options=()):
        self.cluster = self.enterContext(Movable(2, size, options))
        self.here, self.there = self.cluster.new_key(0), self.cluster.new_key(1)
        self.first, self.second = (self.enterContext(node.connect(timeout=20)) for node in self.cluster.leaders())

    def assert_refused(self, error, connection, *commands):
        self.assertRegex(pipeline(connection, commands)[-1].raw, b"^-" + error, commands)

    def assert_values(self, here, there):
        """Also shows that neither key is locked."""
        self.assertEqual([self.first.ask("GET", self.here), self.second.ask("GET", self.there)], [here, there])


class Limits(TwoShards):
    def test_cross_shard_max_bytes_bounds_only_fetched_values(self):
        self.start()
        self.second.ask("CONFIG", "SET", "cross-shard-max-bytes", 1000)
        large = bytes(range(256)) * 8
        self.first.ask("MSET", self.here, "small", self.there, large)
        for commands in ([("MGET", self.here, self.there)], [("BITOP", "NOT", self.here, self.there)],
                         [("EVAL", "return 1", 2, self.here, self.there)],
                         transaction(("SET", self.here, 1), ("COPY", self.there, self.here))):
            self.assert_refused(b"CROSSSLOT .*cross-shard-max-bytes", self.first, *commands)
            self.assert_values(b"small", large)
        self.assertEqual(self.second.ask("MGET", self.there, self.here), [large, b"small"])
        self.assertEqual(pipeline(self.first, transaction(("STRLEN", self.here), ("STRLEN", self.there)))[-1].plain(),
                         [5, len(large)])
        self.assertEqual(self.first.ask("DEL", self.here, self.there), 2)

    def test_commands_that_cannot_span_shards(self):
        self.start()
        self.assert_refused(b"CROSSSLOT", self.first,
                            *transaction(("MSET", self.here, 1, self.there, 1), ("FLUSHALL",)))
        self.assert_refused(b"ERR .*on another shard and was not declared.*KEYS.*hash tag", self.first,
                            ("EVAL", "redis.call('SET', ARGV[1], 1)", 1, self.here, self.there))
        self.assert_values(None, None)
        replies = pipeline(self.first, transaction(("DEL", self.here, self.there), ("OBJECT", "HELP")))
        self.assertFalse(replies[-1].is_error)

    def test_large_values_move(self):
        self.start()
        members = f"{{{self.here.decode()}}}members"
        self.first.ask("SETRANGE", self.here, 20 * MEGABYTE, "end")
        self.first.ask("SADD", members, *(f"member{number}" for number in range(50_000)))
        self.cluster.move(self.here, 1)
        self.assertEqual(self.second.ask("GETRANGE", self.here, 20 * MEGABYTE, -1), b"end")
        self.assertEqual(self.second.ask("SCARD", members), 50_000)

    def fill_second_shard(self):
        """Returns the key that holds the memory."""
        filler = self.cluster.new_key(1)
        self.second.ask("SETRANGE", filler, 30 * MEGABYTE, "x")
        self.first.ask("CONFIG", "SET", "maxmemory", 20 * MEGABYTE)
        wait_for(lambda: self.second.call("SET", filler + b"{%b}" % filler, 1).is_error, "full shard")
        return filler

    def test_a_full_participant_refuses_the_whole_command(self):
        self.start()
        self.first.ask("MSET", self.here, "a", self.there, "b")
        filler = self.fill_second_shard()
        for commands in ([("MSET", self.here, 1, self.there, 1)], [("COPY", self.here, self.there, "REPLACE")],
                         transaction(("SET", self.here, 1), ("SET", self.there, 1)),
                         [("EVAL", "redis.call('MSET', KEYS[1], 1, KEYS[2], 1)", 2, self.here, self.there)]):
            self.assert_refused(b"OOM", self.first, *commands)
            self.assert_values(b"a", b"b")
        self.assert_refused(b"OOM", self.second, ("MSET", self.there, 1, self.here, 1))
        self.assertEqual(self.first.ask("MGET", self.here, self.there), [b"a", b"b"])
        for flag in "no-writes", "allow-oom":
            script = f"#!lua flags={flag}\nreturn redis.call('MGET', KEYS[1], KEYS[2])"
            self.assertEqual(self.first.ask("EVAL", script, 2, self.here, self.there), [b"a", b"b"])
        self.assertEqual(self.first.ask("DEL", self.here, filler), 2)
        wait_for(lambda: self.first.ask("MSET", self.here, 1, self.there, 2), "free memory")
        self.assert_values(b"1", b"2")

    def test_a_share_of_a_transaction_stays_within_the_margin_of_maxmemory(self):
        self.start()
        self.first.ask("CONFIG", "SET", "maxmemory", 10 * MEGABYTE)
        for small, large in (self.here, self.there), (self.there, self.here):
            commands = transaction(("DEL", self.here), ("SET", small, 1), ("SETRANGE", large, 60 * MEGABYTE, "x"),
                                   ("SETRANGE", large, MEGABYTE, "x"), ("DEL", small, large))
            self.first.ask("MSET", self.here, "a", self.there, "b")
            self.assertRegex(pipeline(self.first, commands)[-1].raw, b"^-EXECABORT .* OOM ")
            self.assert_values(b"a", b"b")
            del commands[3]
            self.assertEqual(pipeline(self.first, commands)[-1].plain(), [1, b"OK", MEGABYTE + 1, 2])

    def test_a_move_to_a_full_shard_fails_and_changes_nothing(self):
        self.start()
        self.first.ask("SET", self.here, "value")
        filler, source, slot = self.fill_second_shard(), self.cluster.nodes[0], slot_of(self.here)
        self.first.ask("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", self.cluster.name(1))
        wait_for(lambda: cluster_info(source)["cluster_slots_moving"] == "0", "end of the job")
        job = jobs_of(source)[0]
        self.assertEqual(job[b"state"], b"failed")
        self.assertIn(b"maxmemory", job[b"message"])
        self.assertIn("maxmemory", call(source, "CLUSTER", "SETSLOT", slot, "NODE", self.cluster.name(1)))
        self.assert_values(b"value", None)

        self.second.ask("DEL", filler)
        wait_for(lambda: self.second.ask("SET", self.there, 1), "free memory")
        self.cluster.move(self.here, 1)
        self.assertEqual(self.second.ask("GET", self.here), b"value")

    def test_permissions_cover_keys_on_other_shards(self):
        self.start()
        self.first.ask("MSET", self.here, "a", self.there, "b")
        self.second.ask("ACL", "SETUSER", "user", "on", ">password", "+@all", b"~" + self.here, b"%R~" + self.there)
        user = self.enterContext(self.cluster.nodes[0].connect())
        user.ask("AUTH", "user", "password")
        for commands in ([("MSET", self.here, 1, self.there, 1)], [("RENAME", self.here, self.there)],
                         [("DEL", self.here, self.there)], [("MGET", self.here, self.cluster.new_key(1))],
                         [("WATCH", self.here, self.cluster.new_key(1))],
                         [("EVAL", "redis.call('SET', KEYS[2], 1)", 2, self.here, self.there)],
                         transaction(("SET", self.here, 1), ("SET", self.there, 1))):
            self.assert_refused(b"(NOPERM|EXECABORT)", user, *commands)
        self.assertEqual(user.ask("MGET", self.here, self.there), [b"a", b"b"])

        pipeline(user, [("MULTI",), ("SET", self.here, 1), ("GET", self.there)])
        self.first.ask("ACL", "SETUSER", "user", "resetkeys", b"~" + self.here)
        self.assertIn(b"NOPERM", user.call("EXEC").raw)
        self.assertEqual(self.second.ask("GET", self.there), b"b")

    def test_links_between_shards_use_tls(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        authority, stranger = Authority(directory), Authority(directory, "other-ca")
        self.start(2, ("--tls-cluster", "yes", *authority.server_options(authority.sign("server"))))
        large = bytes(range(256)) * 8192
        self.first.ask("SET", self.here, large)
        reply = self.first.call("RENAME", self.here, self.there)
        self.assertRegex(reply.value, b"^(OK|INDOUBT The command has committed)")  # a slow participant is in doubt
        self.cluster.move(self.there, 0)
        self.assertEqual(self.first.ask("GET", self.there), large)

        untrusted = ("--tls-cluster", "yes", *stranger.server_options(stranger.sign("untrusted")))
        outsider, = self.cluster.start_group(1, *NO_SLOTS, *untrusted, "--loglevel", "verbose",
                                             "--meet", f"127.0.0.1:{self.cluster.nodes[0].port}")
        wait_for(lambda: "certificate verify failed" in outsider.log_tail(), "refused handshake")
        self.assertEqual(cluster_info(self.cluster.nodes[0])["cluster_known_nodes"], "4")


class Failures(TwoShards):
    def test_a_poison_command_stays_within_its_shard_and_leaves_no_lock(self):
        self.start()
        node, bystander = self.cluster.nodes
        forms = (("SET", self.there, 1), ("RENAME", self.here, self.there))  # a split request, and a gathering one
        for skipped, words in enumerate(forms, 1):
            with node.connect() as connection, contextlib.suppress(OSError, Closed):
                pipeline(connection, transaction(("SET", self.here, 1), words, ("DEBUG", "POISON", "KILL")))
                self.fail("the command was answered")

            def has_recovered():
                if not node.alive:
                    node.start()
                with node.connect() as connection:
                    raft = connection.info("raft")
                return (raft["raft_halted"], raft["raft_skipped_commands"]) == ("0", str(skipped))
            wait_for(has_recovered, "recovery", 60)
            self.assertTrue(bystander.alive)
            self.first = self.enterContext(self.cluster.leaders()[0].connect())
            self.assert_values(None, None)
        self.first.ask("MSET", self.here, 1, self.there, 2)
        self.assert_values(b"1", b"2")

    def test_the_ban_on_a_skipped_command_can_be_lifted_outside_the_home_shard(self):
        self.start()
        node = self.cluster.nodes[1]
        with self.assertRaises((OSError, Closed)):
            ask(node, "DEBUG", "POISON", "KILL")

        def raft_info():
            if not node.alive:
                node.start()
            with node.connect() as connection:
                return connection.info("raft")
        wait_for(lambda: raft_info()["raft_refused_commands"] == "1", "the skip", 60)
        wait_for(lambda: ask(node, "CLUSTER", "POISON", "ALLOW"), "OK")
        self.assertEqual(raft_info()["raft_refused_commands"], "0")

    def test_a_silent_shard_fails_only_the_commands_that_need_it(self):
        self.start()
        silent = self.cluster.nodes[1]
        silent.signal(signal.SIGSTOP)
        waiting = [self.enterContext(self.cluster.nodes[0].connect()) for _ in range(2)]
        waiting[0].send("MSET", self.cluster.new_key(0), 1, self.there, 1)
        waiting[1].send("MGET", self.here, self.there)
        self.first.ask("SET", self.here, "served")
        for connection in waiting:
            self.assertRegex(connection.read().value, b"^CLUSTERDOWN")
        silent.signal(signal.SIGCONT)
        self.assert_values(b"served", None)

    def test_all_nodes_restart_in_the_middle_of_a_move(self):
        self.start()
        source = self.cluster.nodes[0]
        with RoutingClient(self.cluster) as client:
            keys = [f"key:{number}" for number in range(2000)]
            client.ask("MSET", *(word for key in keys for word in (key, key * 100)))
            ask(source, "CONFIG", "SET", "slot-migration-rate", 100_000)
            ask(source, "CLUSTER", "REBALANCE", "WEIGHT", self.cluster.name(0), 0)
            wait_for(lambda: 0 < int(cluster_info(source)["cluster_slots_moving"]) < 8192, "first moved slots")
            for node in self.cluster.nodes:
                ask(node, "SAVE")
            for node in self.cluster.nodes:
                node.kill()
            for node in self.cluster.nodes:
                node.start()
            self.cluster.leaders()
            ask(source, "CONFIG", "SET", "slot-migration-rate", 0)
            wait_for(lambda: jobs_of(source)[0][b"state"] == b"success", "end of the job")
            self.assertEqual(client.ask("MGET", *keys, idempotent=True), [key.encode() * 100 for key in keys])
        self.assertEqual([ask(node, "DBSIZE") for node in self.cluster.nodes], [0, 2000])
