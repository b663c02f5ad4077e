"""Tests the server log: its configured format, the lines for administrative commands, and text that comes from
clients."""

import json
import re
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from single import SingleNode  # noqa: E402


class Log(SingleNode):
    def setUp(self):
        super().setUp()
        self.path = self.directory / "server.log"

    def start(self, *options):
        """Starts the node and waits until it has written all of its startup lines."""
        node = super().start("--logfile", self.path, *options)
        with node.connect() as connection:
            connection.ask("EXISTS", "leader")
        return node

    def said(self, connection, *words):
        """Runs a command and returns the text that it added to the server log."""
        before = self.path.read_bytes()
        connection.call(*words)
        return self.path.read_bytes()[len(before):].decode()

    def say(self, connection, text):
        return self.said(connection, "EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, text)

    def test_formats(self):
        every_byte = bytes(range(256))
        node = self.start("--log-format", "json", "--log-timestamp-format", "iso8601")
        for line in self.path.read_text().splitlines():
            self.assertEqual(list(json.loads(line)), ["pid", "role", "timestamp", "level", "message"])
        with node.connect() as connection:
            line = json.loads(self.say(connection, every_byte))
            self.assertEqual((line["pid"], line["level"]), (node.pid, "warning"))
            self.assertRegex(line["timestamp"], r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}[+-]\d\d:\d\d$")
            self.assertIn("\\x0a", line["message"])
            connection.ask("CONFIG", "SET", "log-format", "logfmt", "log-timestamp-format", "milliseconds")
            line = self.say(connection, every_byte)
            self.assertRegex(line, r'^pid=\d+ role=\w+ timestamp="\d{13}" level=warning message="([^"\\]|\\.)*"\n$')
            connection.ask("CONFIG", "SET", "log-format", "legacy", "log-timestamp-format", "legacy")
            line = self.say(connection, "1:M 01 Jan 2026 00:00:00.000 # mine\n1:M 01 Jan 2026 00:00:00.000 # forged")
            self.assertRegex(line, rf"^{node.pid}:[XSM] \d\d \w\w\w \d{{4}} [\d:]{{8}}\.\d{{3}} # .*\n$")

    def test_level(self):
        node = self.start()
        with node.connect() as connection:
            connection.ask("CONFIG", "SET", "loglevel", "nothing")
            self.assertEqual(self.say(connection, "unheard"), "")
            connection.ask("CONFIG", "SET", "loglevel", "warning")
            self.assertIn("heard", self.say(connection, "heard"))

    def test_administrative_commands_are_logged(self):
        node = self.start()
        with node.connect() as connection:
            for words, line in (("CONFIG SET timeout 7 maxmemory 1gb", "CONFIG SET timeout 7 maxmemory 1gb"),
                                ("config set requirepass hush", "CONFIG SET requirepass (redacted)"),
                                ("CONFIG SET requirepas hush", "CONFIG SET (redacted) (redacted)"),
                                ("CONFIG SET requirepass hush hush", "CONFIG SET requirepass (redacted) (redacted)"),
                                ("ACL SETUSER bob ON >hush #hush hush ~k* +get",
                                 "ACL SETUSER bob ON (redacted) (redacted) (redacted) ~k* +get"),
                                ("ACL DELUSER bob", "ACL DELUSER bob"),
                                ("CLUSTER FORGET 7", "CLUSTER FORGET 7"),
                                ("CONFIG GET timeout", None), ("ACL LIST", None)):
                with self.subTest(words):
                    log = self.said(connection, *words.split())
                    self.assertNotIn("hush", log)
                    found = re.findall(r" \* User default at 127\.0\.0\.1:\d+ asks for (.*)\n", log)
                    self.assertEqual(found, [line] if line else [])
            connection.ask("MULTI")
            connection.ask("ACL", "SETUSER", "carol", "on")
            log = self.path.read_text()
            connection.ask("EXEC")
            self.assertEqual(self.path.read_text().count("asks for ACL SETUSER carol on"), 1, log)
