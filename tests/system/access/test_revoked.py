"""Each way in which a copy of a credential could outlive its revocation."""

import shutil
import signal
import unittest

from access.guarded import Guarded, reads
from admin import admin_tool
from cluster import Cluster, StandaloneProxy, wait_for
from proxy.test_standalone_trust import SECRET, Stream
from resp import Connection
from sessions.failures import leader_of
from settings.configured import Configured

APP = ("ACL", "SETUSER", "app", "on", ">leaked", "~*", "+@all")


class Kills(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Guarded())
        self.cluster.command(*APP)
        self.proxy = self.enterContext(self.cluster.proxy())

    def client(self, connection=None, login=("app", "leaked")):
        connection = self.enterContext(connection or self.proxy.connect())
        connection.ask("AUTH", *login)
        return connection

    def test_a_kill_reaches_the_clients_between_two_leaders(self):
        """The victims keep their password, or lose it, and the kill names them in each way."""
        by_user, by_id, by_age = self.client(), self.client(login=("word-0",)), self.client(login=("word-0",))
        spared = self.client(login=("admin", "word-of-admin"))
        own_id = by_id.ask("CLIENT", "ID")
        self.proxy.signal(signal.SIGSTOP)
        leader_of(self.cluster.nodes).kill()
        for words in (("CLIENT", "KILL", "ID", own_id), ("CLIENT", "KILL", "USER", "app"),
                      ("CONFIG", "SET", "requirepass", "word-1"),
                      ("CLIENT", "KILL", "USER", "default", "TYPE", "normal")):
            self.cluster.command(*words)
        self.proxy.signal(signal.SIGCONT)
        self.assertEqual([reads(client) for client in (by_user, by_id, by_age, spared)], [False, False, False, True])

    def test_a_kill_at_one_node_reaches_the_others(self):
        clients = [self.client(node.open()) for node in self.cluster.nodes]
        for client in clients:
            client.ask("READONLY")
        with self.client(login=("word-0",)) as admin:
            for words in (("MULTI",), ("ACL", "SETUSER", "app", "off"), ("EXEC",), ("CLIENT", "KILL", "USER", "app")):
                admin.ask(*words)
            self.assertTrue(reads(admin))
        self.assertEqual([reads(client) for client in clients], [False] * 3)

    def test_a_kill_without_a_quorum_does_not_report_success(self):
        survivor, *others = self.cluster.nodes
        admin, victim = self.enterContext(survivor.connect()), self.client(survivor.open())
        for node in others:
            node.kill()
        self.assertRegex(admin.call("CLIENT", "KILL", "USER", "app").value, b"^INDOUBT")
        self.assertTrue(victim.at_end())

    def test_many_kills_of_others_end_no_login(self):
        client = self.client()
        self.cluster.command("ACL", "SETUSER", "app", "resetpass")
        with leader_of(self.cluster.nodes).connect() as admin:
            for number in range(300):
                admin.ask("CLIENT", "KILL", "USER", "default", "ADDR", f"192.0.2.1:{number + 1}", "TYPE", "normal")
        self.assertTrue(reads(client))
        leader_of(self.cluster.nodes).kill()
        self.assertTrue(reads(client))


class KeptTickets(unittest.TestCase):
    """The test plays a proxy that keeps a ticket for later."""

    def setUp(self):
        cluster = self.enterContext(Cluster(1, ["--cluster-secret", "of the nodes", "--proxy-secret", SECRET,
                                                "--election-timeout", "600000"]))
        self.node, = cluster.nodes
        self.admin = self.enterContext(self.node.connect())
        self.admin.ask(*APP)
        with Stream(self.node) as stream:
            self.client_id, self.id_ticket = stream.greet()
            stream.send("AUTH", "app", "leaked")
            while (note := Connection.read(stream)).kind != b">" or note.plain()[2] != b"app":
                pass
            self.ticket = note.plain()[3]
        self.admin.ask("ACL", "SETUSER", "app", "resetpass", ">other")
        self.assertTrue(self.logs_in(SECRET))

    def logs_in(self, secret):
        wait_for(lambda: not self.admin.ask("CLIENT", "LIST", "ID", self.client_id), "end of the client")
        with Stream(self.node, secret) as stream:
            stream.proxied("LOCAL", self.client_id, 0, 0, 0, self.id_ticket)
            return not stream.proxied("LOGIN", "app", self.ticket, 0).is_error

    def test_a_new_secret_ends_it(self):
        self.admin.ask("CONFIG", "SET", "proxy-secret", "another", "proxy-secret-also", SECRET)
        self.assertTrue(self.logs_in("another"))
        self.admin.ask("CONFIG", "SET", "proxy-secret-also", "")
        self.assertFalse(self.logs_in("another"))

    def test_a_kill_ends_it(self):
        self.admin.ask("CLIENT", "KILL", "USER", "app")
        self.node.kill()
        self.node.start()
        self.node.wait_ready()
        self.admin = self.enterContext(self.node.connect())
        self.assertFalse(self.logs_in(SECRET))


class Links(unittest.TestCase):
    def test_a_proxy_with_a_removed_secret_serves_nobody(self):
        with Guarded() as cluster, cluster.proxy() as proxy, proxy.connect() as early:
            early.ask("AUTH", "word-0")
            cluster.set_everywhere(proxy_secret="proxy-1", proxy_secret_also="proxy-0")
            self.assertTrue(reads(early))
            cluster.set_everywhere(proxy_secret_also="")
            with proxy.connect() as late:
                late.send("AUTH", "word-0")
                self.assertFalse(reads(early))
                self.assertTrue(late.read().is_error)
            self.assertNotEqual(proxy.get("/readyz")[0], 200)

    def test_a_node_with_a_removed_secret_gets_no_more_data(self):
        with Cluster(options=["--cluster-secret", "leaked", "--proxy-secret", SECRET]) as cluster:
            leader, (follower, left_out) = cluster.wait_leader(), cluster.followers()
            for words in (("cluster-secret-also", "another"), ("cluster-secret", "another", "cluster-secret-also", "")):
                for node in (leader, follower):
                    with node.connect() as connection:
                        connection.ask("CONFIG", "SET", *words)
            with StandaloneProxy([leader], "--proxy-secret", SECRET) as proxy, proxy.connect() as client:
                client.ask("SET", "later", "value")
            wait_for(lambda: "has a different cluster-secret" in left_out.log.read_text(), "a refused link")
            with left_out.connect() as connection:
                self.assertEqual(connection.info("keyspace"), {})


class StaleFiles(unittest.TestCase):
    def test_a_password_that_the_cluster_has_had_is_no_edit(self):
        with Configured(1, ["requirepass first"], [("first",), ("second",), ("third",)]) as cluster:
            node, = cluster.nodes

            def accepted():
                return [word for word in ("first", "second", "third") if node.admits(word)]
            node.ask("ACL", "SETUSER", "default", ">second")
            for word in ("second", "first"):
                cluster.restart(node, f"requirepass {word}")
                self.assertEqual(accepted(), ["first", "second"])
            node.ask("CONFIG", "SET", "requirepass", "second")
            for word in ("second", "first"):
                cluster.restart(node, f"requirepass {word}")
                self.assertEqual(accepted(), ["second"])
            for word in ("third", "second"):
                cluster.restart(node, f"requirepass {word}")
                self.assertEqual(accepted(), ["third"])
            node.ask("CONFIG", "SET", "requirepass", "first")
            self.assertEqual(accepted(), ["first"])

    def test_a_stale_line_brings_no_user_back(self):
        line = "user app on >leaked ~* +@all"
        with Configured(1, [line]) as cluster:
            node, = cluster.nodes
            for revocation in ("SETUSER app off", "SETUSER app resetpass >other", "DELUSER app"):
                node.ask(*APP)
                node.ask("ACL", *revocation.split())
                node.ask("CONFIG", "REWRITE")
                cluster.restart(node, line)
                self.assertFalse(node.admits("app", "leaked"), revocation)

    def test_an_edit_of_rights_can_be_taken_back(self):
        with Configured(1) as cluster:
            node, = cluster.nodes
            for rights in ("+get", "+set", "+get"):
                cluster.restart(node, f"user app on >word ~* {rights}")
                self.assertRegex(str(node.ask("ACL", "LIST")), rf"user app .* -@all \{rights}'")


class Restores(unittest.TestCase):
    def restore(self, shards):
        with Guarded(shards) as cluster:
            for name in ("app", "other"):
                cluster.command("ACL", "SETUSER", name, *APP[3:])
            cluster.admin("backup", backup := cluster.directory / "backup")
            cluster.lines.update({"requirepass": "word-1", "user app": "off"})
            self.assertEqual(cluster.restore(backup)["restored_users"], ["other"])
            for node in cluster.nodes:
                logins = (("word-0",), ("word-1",), ("app", "leaked"), ("other", "leaked"))
                self.assertEqual([node.admits(*login) for login in logins], [False, True, False, True], node.port)

    def test_the_files_win_in_one_group(self):
        self.restore(1)

    def test_the_files_win_in_three_shards(self):
        self.restore(3)

    def test_a_restored_directory_never_admits_the_old_password(self):
        with Configured(1, ["requirepass leaked"], [("leaked",), ("other",)]) as cluster:
            node, = cluster.nodes
            node.ask(*APP)
            admin_tool.ask("-a", "leaked", "backup", backup := cluster.directory / "backup", at=node)
            node.stop()
            shutil.rmtree(node.directory)
            status, output = admin_tool.run("restore", backup, "--dir", node.directory)
            self.assertEqual((status, "that they had then: app, default." in output), (0, True), output)
            node.write("requirepass other")
            node.start()

            def admits_only_the_new_one():
                self.assertFalse(node.admits("leaked"))
                return node.admits("other")
            wait_for(admits_only_the_new_one, "the new password", step=0)
            node.ask("CONFIG", "SET", "requirepass", "leaked")
            cluster.restart(node, "requirepass other")
            self.assertTrue(node.admits("leaked"), "the file wins only once")
