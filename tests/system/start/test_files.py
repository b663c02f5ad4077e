"""Tests realistic configuration files, the files that they refer to, and existing content in the data directory."""

import os
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import wait_for  # noqa: E402
from single import SingleNode  # noqa: E402


class Encodings(SingleNode):
    """The same file as different editors save it."""

    def test_byte_order_marks_and_line_endings(self):
        lines = ["# cache of the shop", "maxmemory 100mb", 'requirepass "se cret"', "timeout 7"]
        for name, text in (("mark", "\ufeff" + "\n".join(lines) + "\n"), ("windows", "\r\n".join(lines) + "\r\n"),
                           ("both", "\ufeff" + "\r\n".join(lines) + "\r\n"), ("no end", "\n".join(lines)),
                           ("indented", "\n".join("\t  " + line + "  " for line in lines))):
            with self.subTest(name):
                node = self.start(config=text, ready=False)

                def settings():
                    with node.connect() as connection:
                        connection.ask("AUTH", "se cret")
                        return connection.ask("CONFIG", "GET", "maxmemory", "timeout")
                self.assertEqual(wait_for(settings, "settings"), [b"maxmemory", b"104857600", b"timeout", b"7"])
                self.assertEqual(node.stop(), 0)

    def test_utf16_is_reported(self):
        for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
            self.assertIn("UTF-16", self.refused(config="maxmemory 100mb\n".encode(encoding)))

    def test_included_files_without_a_final_newline(self):
        self.write("conf.d/1.conf", "timeout 7")
        self.write("conf.d/2.conf", "\ufeffmaxclients 99")
        node = self.start(config=f"include {self.directory}/conf.d/*.conf\n")
        with node.connect() as connection:
            self.assertEqual(connection.ask("CONFIG", "GET", "maxclients", "timeout"),
                             [b"maxclients", b"99", b"timeout", b"7"])


class Paths(SingleNode):
    """Relative paths are resolved against `dir`, as if the server changed to that directory when it reads the line."""

    def test_relative_paths(self):
        self.write("data/users.acl", "user default on nopass ~* &* +@all\nuser bob on nopass +ping\n")
        self.write("data/more.conf", "timeout 7\n")
        node = self.start(config="include more.conf\naclfile users.acl\nlogfile server.log\npidfile server.pid\n"
                                 "unixsocket server.sock\n")
        data = self.directory / "data"
        with node.connect() as connection:
            self.assertEqual(connection.ask("ACL", "USERS"), [b"bob", b"default"])
            self.assertEqual(connection.ask("CONFIG", "GET", "timeout"), [b"timeout", b"7"])
            self.assertEqual(connection.ask("CONFIG", "GET", "dir"), [b"dir", os.fsencode(data)])
            self.assertEqual(connection.ask("CONFIG", "GET", "logfile"), [b"logfile", b"server.log"])
            connection.ask("EXISTS", "k")  # waits until there is a leader
            connection.ask("ACL", "SETUSER", "carol", "on")
            connection.ask("ACL", "SAVE")
            self.assertIn("user carol on", (data / "users.acl").read_text())
            connection.ask("ACL", "LOAD")
        self.assertIn("Ready to accept connections", (data / "server.log").read_text())
        self.assertEqual((data / "server.pid").read_text(), f"{node.pid}\n")
        self.assertTrue((data / "server.sock").is_socket())
        self.assertEqual(node.stop(), 0)
        self.assertFalse((data / "server.pid").exists())

    def test_include_before_dir(self):
        """The path is then resolved against the server's working directory."""
        self.write("here.conf", "timeout 7\n")
        path = self.write("whole.conf", f"include here.conf\nport {self.port}\nbind 127.0.0.1\ndir data\ndir deeper\n")
        node = self.start(path, "--timeout", "8", config=None)
        with node.connect() as connection:
            self.assertEqual(connection.ask("CONFIG", "GET", "dir"),
                             [b"dir", os.fsencode(self.directory / "data/deeper")])

    def command(self, *options, config=None):
        if options and isinstance(options[0], Path):  # a complete configuration file, used without the common options
            return [super().command()[0], *map(str, options)]
        return super().command(*options, config=config)


class RenamedCommands(SingleNode):
    """Tests rename-command."""

    def test_disabled_and_renamed(self):
        node = self.start(config='rename-command FLUSHDB ""\nrename-command FLUSHALL ""\n'
                                 "rename-command CONFIG admin-config\nrename-command GET fetch\n")
        with node.connect() as connection:
            connection.ask("SET", "k", "v")
            for words, says in ((("FLUSHALL",), b"ERR unknown command 'FLUSHALL', with args beginning with: "),
                                (("flushdb", "ASYNC"),
                                 b"ERR unknown command 'flushdb', with args beginning with: 'ASYNC' "),
                                (("CONFIG", "GET", "port"),
                                 b"ERR unknown command 'CONFIG', with args beginning with: 'GET' 'port' "),
                                (("GET", "k"), b"ERR unknown command 'GET', with args beginning with: 'k' ")):
                self.assertEqual(connection.call(*words).value, says)
            self.assertEqual(connection.ask("ADMIN-CONFIG", "GET", "port"), [b"port", b"%d" % self.port])
            self.assertEqual(connection.ask("Fetch", "k"), b"v")
            connection.ask("MULTI")
            self.assertTrue(connection.call("FLUSHALL").is_error)
            connection.ask("FETCH", "k")
            self.assertIn(b"EXECABORT", connection.call("EXEC").value)
            connection.ask("MULTI")
            connection.ask("FETCH", "k")
            self.assertEqual(connection.ask("EXEC"), [b"v"])

    def test_invalid_renames(self):
        self.assertIn("No such command in rename-command", self.refused(config="rename-command NOSUCH x\n"))
        self.assertIn("Target command name already exists", self.refused(config="rename-command GET set\n"))


class Listeners(SingleNode):
    def test_no_listener_is_an_error(self):
        for config in ("port 0\n", 'bind ""\n', "bind -192.0.2.1\n"):
            with self.subTest(config):
                self.assertIn("Configured to not listen anywhere, exiting.", self.refused(config=config))
        output = self.refused(config="port 0\ntls-port 6379\ntls-cert-file server.crt\n")
        self.assertIn("Failed to configure TLS: No tls-key-file configured!", output)


class RedisFiles(SingleNode):
    """Tests a data directory that contains the files of a Redis."""

    def test_a_new_directory_is_logged(self):
        node = self.start()
        self.assertIn(f"The data directory {self.directory}/data is new", node.log_tail())
        node.stop()
        node.log.unlink()
        node.start()
        node.wait_ready()
        self.assertNotIn("is new", node.log_tail())


class Stock(SingleNode):
    """Configuration files that other projects ship must start unchanged, apart from `dir`."""

    CHART = """# as popular charts write it
appendonly yes
save ""
rename-command FLUSHDB ""
rename-command FLUSHALL ""
protected-mode no
bind 127.0.0.1 -::1
"""

    def test_helm_chart(self):
        self.start(config=self.CHART)

    def test_debian(self):
        path = Path("/etc/redis/redis.conf")
        if not os.access(path, os.R_OK):
            raise unittest.SkipTest("Debian's redis.conf is not readable here")
        self.write("log/empty", "")
        text = path.read_text()
        node = self.start("--port", self.port, "--dir", self.directory / "data", "--daemonize", "no", "--pidfile",
                          self.directory / "pid", "--logfile", self.directory / "log/server.log", config=text)
        self.assertEqual(node.stop(), 0)
