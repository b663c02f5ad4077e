"""Users, cluster settings and PUBLISH on all shards, and what a cluster with several shards refuses."""

import signal
import subprocess
import tempfile
import unittest

from cluster import wait_for
from resp import Closed
from shards.sharded import Sharded, ask, call, node_id

LIBRARY = "#!lua name=shop\nredis.register_function('f', function() return 7 end)"


def catalog_of(node):
    return ask(node, "ACL", "LIST"), ask(node, "CONFIG", "GET", "maxmemory*", "databases", "cluster-databases")


class Shared(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Sharded(0, short_timeout=True))
        cls.home = cls.cluster.start_group(3, "--databases", "5")
        with cls.cluster.leader(cls.home).connect() as leader:
            leader.ask("ACL", "SETUSER", "early", "on", ">secret", "%R~a*", "&news", "+get", "(~b* +set)")
            leader.ask("CONFIG", "SET", "maxmemory", "1gb", "acl-pubsub-default", "allchannels")
            leader.ask("FUNCTION", "LOAD", LIBRARY)
            cls.script = leader.ask("SCRIPT", "LOAD", "return 1")
        cls.second = cls.cluster.add_shard(2, "--maxmemory", "5mb", "--user", "own", "on", "nopass")
        cls.third = cls.cluster.add_shard(1)

    def follower(self):
        leader = self.cluster.leader(self.second)
        return next(node for node in self.second if node is not leader)

    def restart(self, node):
        node.start()
        node.wait_ready()
        self.cluster.leaders()
        self.cluster.wait_agreed()

    def wait_for_one_catalog(self):
        wait_for(lambda: all(catalog_of(node) == catalog_of(self.home[0]) for node in self.cluster.nodes),
                 "equal users and settings on all nodes")

    def subscribe(self, node):
        connection = self.enterContext(node.connect(timeout=30))
        connection.ask("SUBSCRIBE", "news")
        return connection

    def test_a_new_shard_takes_over_users_settings_functions_and_scripts(self):
        self.wait_for_one_catalog()
        with self.cluster.leader(self.second).connect() as leader:
            self.assertIsNone(leader.ask("ACL", "GETUSER", "own"))
            self.assertIn(b"early", leader.ask("ACL", "USERS"))
            self.assertEqual(leader.ask("CONFIG", "GET", "cluster-databases"), [b"cluster-databases", b"5"])
            self.assertTrue(leader.call("SELECT", 5).is_error)
            self.assertEqual(leader.ask("FCALL", "f", 0), 7)
            self.assertEqual(leader.ask("EVALSHA", self.script, 0), 1)

    def test_a_change_on_any_node_is_on_that_node_and_all_leaders_when_it_is_answered(self):
        leaders = self.cluster.leaders()
        for number, node in enumerate(self.cluster.nodes):
            ask(node, "ACL", "SETUSER", "app", "reset", "on", f">password{number}")
            ask(node, "CONFIG", "SET", "maxmemory", 10**9 + number)
            for other in [node, *leaders]:
                self.assertEqual(ask(other, "CONFIG", "GET", "maxmemory")[1], b"%d" % (10**9 + number))
                self.assertEqual(ask(other, "AUTH", "app", f"password{number}"), b"OK")
        self.assertIn("nosuch", call(self.third[0], "ACL", "SETUSER", "app", "+nosuch"))
        self.assertEqual(ask(self.third[0], "ACL", "DELUSER", "app", "nobody"), 1)

    def test_requirepass_locks_every_shard(self):
        with self.follower().connect() as operator:
            leaders = self.cluster.leaders()
            operator.ask("CONFIG", "SET", "requirepass", "secret")
            errors = [call(leader, "PING") for leader in leaders]
            operator.ask("CONFIG", "SET", "requirepass", "")
        self.assertEqual(errors, ["-NOAUTH Authentication required."] * 3)
        self.wait_for_one_catalog()

    def test_a_shard_that_was_unreachable_catches_up_and_closes_a_recreated_user(self):
        node, through = self.third[0], self.second[0]
        define = ("ACL", "SETUSER", "temporary", "on", "nopass", "+@all")
        ask(through, *define)
        client = self.enterContext(node.connect())
        client.ask("AUTH", "temporary", "any")
        node.signal(signal.SIGSTOP)
        try:
            with through.connect() as first, through.connect() as second:
                first.send("ACL", "DELUSER", "temporary")
                wait_for(lambda: b"temporary" not in second.ask("ACL", "USERS"), "deletion")
                second.send(*define, "~new")
                for connection in (first, second):
                    self.assertRegex(connection.read().value, b"^INDOUBT 1 of 3 shards ")
        finally:
            node.signal(signal.SIGCONT)
        self.assertTrue(client.at_end())
        self.wait_for_one_catalog()

    def test_a_changed_configuration_line_of_any_node_reaches_all_shards(self):
        node = self.follower()
        node.stop()
        node.command += ["--hash-max-listpack-entries", "77"]
        self.restart(node)
        wait_for(lambda: all(ask(other, "CONFIG", "GET", "hash-max-listpack-entries")[1] == b"77"
                             for other in self.cluster.nodes), "the new value on all nodes")

    def test_messages_reach_all_nodes_once_and_in_order(self):
        # A restart in another test makes the nodes disconnect their subscribers until all have heard of it.
        wait_for(self.publish_everywhere, "round of messages without a disconnect")

    def publish_everywhere(self):
        subscribers = [self.subscribe(node) for node in self.cluster.nodes]
        for node in self.cluster.nodes:
            texts = [b"first", b"x" * 700_000, b"%d" % node.port]
            with node.connect() as publisher:
                for text in texts:
                    publisher.ask("PUBLISH", "news", text)
            for subscriber in subscribers:
                self.assertEqual([subscriber.read().plain()[2] for _ in texts], texts)
        with self.cluster.leader(self.second).connect() as leader:
            for command in (("MULTI",), ("PUBLISH", "news", "queued"), ("EXEC",),
                            ("EVAL", "redis.call('publish', 'news', 'script')", 0), ("PUBLISH", "news", "last")):
                leader.ask(*command)
        for subscriber in subscribers:
            self.assertCountEqual([subscriber.read().plain()[2] for _ in range(3)], [b"queued", b"script", b"last"])
        return True

    def test_the_leader_of_home_is_killed(self):
        through, spared = self.second[0], self.third[0]
        wait_for(self.publish_everywhere, "round of messages without a disconnect")
        subscribers = {node: self.subscribe(node) for node in self.cluster.nodes}
        killed, acknowledged = self.cluster.leader(self.home), []
        with through.connect() as operator, through.connect() as publisher:
            for number in range(12):
                operator.send("ACL", "SETUSER", f"user{number}", "on")
                if number == 5:
                    killed.kill()
                publisher.ask("PUBLISH", "news", number)
                reply = operator.read()
                if reply.is_error:
                    self.assertRegex(reply.value, b"^(INDOUBT|CLUSTERDOWN) ")
                else:
                    acknowledged.append(b"user%d" % number)
            operator.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        self.assertIn(b"user11", acknowledged)
        del subscribers[killed]
        for node, subscriber in subscribers.items():
            try:
                for number in range(12):
                    self.assertEqual(subscriber.read().plain()[2], b"%d" % number)
            except Closed:
                self.assertIn(node, self.home, "a node that has missed nothing disconnected its subscriber")
        self.restart(killed)
        self.wait_for_one_catalog()
        self.assertLessEqual(set(acknowledged), set(ask(spared, "ACL", "USERS")))
        wait_for(lambda: len({ask(node, "DEBUG", "DIGEST") for node in self.second}) == 1, "equal digests")

    def test_refused_commands(self):
        for node in (self.cluster.leader(self.home), self.third[0]):
            before = catalog_of(node)
            self.assertIn("several shards", call(node, "REPLICAOF", "127.0.0.1", self.second[0].port))
            self.assertIn("several shards", call(node, "CONFIG", "SET", "cluster-follower-slots", "yes"))
            for change in (("ACL", "SETUSER", "queued"), ("CONFIG", "SET", "maxmemory", 1)):
                with node.connect() as connection:
                    connection.ask("MULTI")
                    self.assertIn(b"inside a transaction", connection.call(*change).value)
                    self.assertRegex(connection.call("EXEC").value, b"^EXECABORT")
            self.assertEqual(catalog_of(node), before)

    def test_a_node_does_not_start_without_cluster_mode(self):
        node = self.follower()
        node.stop()
        meet = node.command.index("--meet")
        command = [word.replace("none", "all") for word in node.command[:meet] + node.command[meet + 2:]]
        ended = subprocess.run([*command, "--cluster-enabled", "no"], capture_output=True, text=True, timeout=30)
        self.restart(node)
        self.assertEqual(ended.returncode, 1)
        self.assertIn("'cluster-enabled no' cannot be used with several shards", ended.stdout + ended.stderr)


class Small(unittest.TestCase):
    def test_the_limit_for_fetched_values_holds_on_every_shard(self):
        with Sharded(2) as cluster:
            first, second = cluster.nodes
            ask(first, "SET", "b", "x" * 2000)
            ask(first, "CONFIG", "SET", "cross-shard-max-bytes", 1000)
            self.assertRegex(call(second, "BITOP", "NOT", "a", "b"), "^-CROSSSLOT ")
            ask(first, "CONFIG", "SET", "cross-shard-max-bytes", "1mb")
            self.assertEqual(call(second, "BITOP", "NOT", "a", "b"), 2000)

    def test_acl_load_closes_the_clients_of_named_users_on_every_shard(self):
        with tempfile.NamedTemporaryFile("w") as users:
            print("user app on >secret +@all ~*", file=users, flush=True)
            with Sharded(2, options=("--aclfile", users.name)) as cluster:
                for loader in cluster.nodes:
                    named, default = ([self.enterContext(node.connect()) for node in cluster.nodes] for _ in range(2))
                    for connection in named:
                        connection.ask("AUTH", "app", "secret")
                    self.assertEqual(named[cluster.nodes.index(loader)].ask("ACL", "LOAD"), b"OK")
                    for connection in named:
                        self.assertRaises((Closed, ConnectionError), connection.ask, "PING")
                    for connection in default:
                        connection.ask("PING")

    def test_a_restarted_node_without_a_leader_knows_the_users_of_its_log(self):
        with Sharded(1) as cluster:
            home, shard = cluster.nodes[0], cluster.add_shard(2)
            for change in (("SETUSER", "gone", "on", "nopass"), ("SETUSER", "app", "on", ">old"), ("DELUSER", "gone"),
                           ("SETUSER", "app", "resetpass", ">new")):
                ask(home, "ACL", *change)
            ask(home, "CONFIG", "SET", "requirepass", "secret")
            for node in shard:
                node.kill()
            shard[0].start()
            wait_for(lambda: call(shard[0], "PING").startswith("-NOAUTH"), "request for a password")
            logins = (("default", "secret"), ("app", "new"), ("app", "old"), ("gone", "any"))
            self.assertEqual([call(shard[0], "AUTH", *login) == b"OK" for login in logins], [True, True, False, False])

    def test_changes_continue_after_the_home_shard_is_lost(self):
        with Sharded(3) as cluster:
            home, second, third = cluster.nodes
            ask(third, "ACL", "SETUSER", "before")
            name = node_id(home)
            home.kill()
            with second.connect() as one, third.connect() as other:
                one.send("ACL", "SETUSER", "refused")
                other.send("CLUSTER", "REBALANCE")
                for connection in (one, other):
                    self.assertRegex(connection.read().value, b"^CLUSTERDOWN ")
            ask(second, "CLUSTER", "FORGET", name, "FORCE")
            cluster.drop(home)
            cluster.wait_agreed()
            ask(third, "ACL", "SETUSER", "after")
            for node in cluster.nodes:
                self.assertEqual(ask(node, "ACL", "USERS"), [b"after", b"before", b"default"])
