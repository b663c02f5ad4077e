"""While a node starts, no client may do anything until the users are known, and no node starts without its users."""

import os
import signal
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import SERVER, Cluster, Process, free_ports, wait_for  # noqa: E402
from resp import Closed  # noqa: E402
from single import SingleNode  # noqa: E402

UNAUTHENTICATED_COMMANDS = (
    ("PING",), ("CONFIG", "SET", "maxclients", "77"), ("CONFIG", "GET", "*"), ("SUBSCRIBE", "news"),
    ("MONITOR",), ("INFO",), ("CLIENT", "LIST"), ("ACL", "LIST"), ("SET", "k", "v"), ("SHUTDOWN", "NOSAVE"))
REFUSALS = (b"NOAUTH", b"LOADING")
LOADING_INFO = b"# Persistence\r\nloading:1\r\n"


class OwnUsers(SingleNode):
    ALL = "~* &* +@all"

    def lets_in(self, node, user, password):
        with node.connect() as connection:
            return connection.call("AUTH", user, password).value == b"OK"

    def test_an_acl_file_that_cannot_be_used(self):
        good = f"user default on >secret {self.ALL}\n"
        for name, text, says in (
                ("missing.acl", None, "Error loading ACLs, opening file '{}': No such file or directory"),
                ("command.acl", good + "user bob on +nosuch\n",
                 "{}:2: Error in applying operation '+nosuch': Unknown command or category name in ACL. "),
                ("rule.acl", good + "user bob on hello\n", "{}:2: Syntax error. "),
                ("line.acl", good + "bob on\n", "{}:2 should start with user keyword followed by the username. "),
                ("twice.acl", good + "user bob on\nuser bob off\n", "Duplicate user 'bob' found on line 3. "),
                ("utf16.acl", good.encode("utf-16"), "saved as UTF-16")):
            with self.subTest(name):
                path = self.directory / name
                if text is not None:
                    self.write(name, text)
                output = self.refused("--aclfile", path)
                self.assertIn("Aborting Redis startup because of ACL errors: ", output)
                self.assertIn(says.format(path), output)

    @unittest.skipIf(os.geteuid() == 0, "root reads everything")
    def test_an_acl_file_that_may_not_be_read(self):
        path = self.write("users.acl", "user default on >secret\n")
        path.chmod(0)
        self.assertIn("Permission denied", self.refused("--aclfile", path))

    def test_a_node_that_does_not_bootstrap_the_cluster(self):
        with Cluster(3) as cluster:
            node = cluster.followers()[0]
            node.stop()
            node.command += ["--aclfile", "/nonexistent/users.acl"]
            node.start()
            self.assertEqual(node.process.wait(30), 1)
            self.assertIn("Aborting Redis startup because of ACL errors", node.log_tail())
            del node.command[-2:]

    def test_invalid_user_lines(self):
        self.assertIn("Error loading ACL rule '+nosuch' for the user named 'bob': Unknown command",
                      self.refused(config="user bob on +nosuch\n"))
        self.assertIn("Syntax error", self.refused(config="user bob on hello\n"))
        self.assertIn("Duplicate user found", self.refused(config="user bob on\nuser bob off\n"))
        both = f"user bob on\naclfile {self.write('users.acl', '')}\n"
        self.assertIn("but not both", self.refused(config=both))

    def test_files_as_editors_save_them(self):
        lines = [f"user default on >secret {self.ALL}", "user app on >pw ~app:* +@read"]
        for name, text in (("mark", "\ufeff" + "\n".join(lines) + "\n"), ("windows", "\r\n".join(lines) + "\r\n"),
                           ("no end", "\n".join(lines)), ("blank lines", "\n\n" + " \n".join(lines) + "\n\n")):
            with self.subTest(name):
                node = self.start("--aclfile", self.write("users.acl", text))
                self.assertTrue(self.lets_in(node, "default", "secret"))
                self.assertTrue(self.lets_in(node, "app", "pw"))
                self.assertFalse(self.lets_in(node, "app", "secret"))
                with node.connect() as connection:
                    self.assertEqual(connection.call("PING").value, b"NOAUTH Authentication required.")
                node.stop()
                for path in sorted((self.directory / "data").rglob("*"), reverse=True):
                    path.rmdir() if path.is_dir() else path.unlink()

    def test_the_default_user_gets_its_configured_rules(self):
        node = self.start(config="requirepass other\nuser default on >secret +ping\n")
        self.assertFalse(self.lets_in(node, "default", "other"))
        with node.connect() as connection:
            connection.ask("AUTH", "secret")
            self.assertEqual(connection.ask("PING"), b"PONG")
            self.assertIn(b"NOPERM", connection.call("SET", "k", "v").value)

    def test_requirepass_stays_without_a_line_for_default(self):
        node = self.start("--requirepass", "secret", "--aclfile", self.write("users.acl", "user bob on nopass +ping\n"))
        with node.connect() as connection:
            self.assertEqual(connection.call("PING").value, b"NOAUTH Authentication required.")
            self.assertEqual(connection.call("AUTH", "secret").value, b"OK")


class WhileStarting(SingleNode):
    def ask_unauthenticated(self, node, until):
        """Opens connections as fast as possible from the moment of startup, and keeps them open."""
        sessions, replies = [], set()
        while not until():
            for words in UNAUTHENTICATED_COMMANDS:
                try:
                    connection = node.connect(timeout=5)
                    replies.add((words, connection.call(*words).value))
                    sessions.append(connection)
                except (Closed, OSError):
                    pass
        for words, reply in replies - {(("INFO",), LOADING_INFO)}:
            self.assertTrue(isinstance(reply, bytes) and reply.startswith(REFUSALS), (words, reply))
        return sessions

    def serves(self, node, password):
        def ready():
            with node.connect(timeout=1) as connection:
                return all(connection.call(*words).value == b"OK" for words in (("AUTH", password), ("SET", "k", "v")))

        def answered():
            try:
                return ready()
            except (Closed, OSError):
                return False
        return answered

    def test_a_new_directory(self):
        path = self.write("users.acl", "user default on >secret ~* &* +@all\n")
        node = self.start("--aclfile", path, ready=False)
        self.ask_unauthenticated(node, self.serves(node, "secret"))

    def test_a_password_that_is_only_in_the_raft_log(self):
        """The password in the log applies even if the configuration has an outdated one."""
        node = self.start("--requirepass", "old")
        wait_for(self.serves(node, "old"), "service")
        with node.connect(timeout=60) as connection:
            connection.ask("AUTH", "old")
            connection.ask("CONFIG", "SET", "requirepass", "new")
            for i in range(100):
                connection.send_raw(b"".join(b"SET key:%d:%d %s\r\n" % (i, j, b"x" * 100) for j in range(1000)))
                for _ in range(1000):
                    connection.read()
        for options in (["--requirepass", "old"], []):
            node.signal(signal.SIGKILL)
            node.process.wait()
            node = self.start(*options, ready=False)
            served, tried = self.serves(node, "new"), []

            def until():
                if node.process.poll() is None:
                    try:
                        with node.connect(timeout=5) as connection:
                            tried.append(connection.call("AUTH", "old").value)
                    except (Closed, OSError):
                        pass
                return served()
            self.ask_unauthenticated(node, until)
            self.assertNotIn(b"OK", tried)

    def test_a_node_that_waits_for_its_cluster_is_open_to_its_own_users(self):
        node = self.start("--join", "wait", "--requirepass", "secret", ready=False)

        def known():
            with node.connect() as connection:
                return connection.call("PING").value.startswith(b"NOAUTH")
        wait_for(known, "own users")
        with node.connect() as connection:
            connection.ask("AUTH", "secret")
            self.assertEqual(connection.ask("PING"), b"PONG")

    def test_a_session_from_before_joining_is_checked_again(self):
        member = self.start("--requirepass", "secret", ready=False)
        wait_for(self.serves(member, "secret"), "service")
        self.port = free_ports(1)[0]
        directory = self.directory / f"port{self.port}"
        node = Process(directory, self.port, [SERVER, "--port", self.port, "--bind", "127.0.0.1", "--dir", directory,
                                              "--join", "wait"])
        node.start()
        self.addCleanup(node.kill)
        node.wait_ready()
        with node.connect() as monitor, node.connect() as idle, member.connect() as admin:
            self.assertEqual(monitor.ask("MONITOR"), b"OK")
            self.assertEqual(idle.ask("PING"), b"PONG")
            admin.ask("AUTH", "secret")
            admin.ask("CLUSTER", "MEET", "127.0.0.1", node.port)
            self.assertRaises((Closed, ConnectionError), monitor.read)

            def locked():
                with node.connect() as connection:
                    return connection.call("PING").value == b"NOAUTH Authentication required."
            wait_for(locked, "the cluster's password on the new node")
            self.assertRaises((Closed, ConnectionError), idle.call, "PING")
