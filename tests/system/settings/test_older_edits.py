"""Of an edit of a file and a command, the newer one decides, whenever the node restarts."""

import itertools
import os
import time
import unittest

from cluster import Cluster, StandaloneProxy, wait_for
from sessions.failures import wait_until_whole

# For each kind of setting: a line, a command and a query, in which {} stands for a number.
KINDS = {
    "cluster setting": ("list-max-listpack-size {}", "CONFIG SET list-max-listpack-size {}",
                        lambda client, n: client.ask("CONFIG", "GET", "list-max-listpack-size")[1] == b"%d" % n),
    "node setting": ("timeout {}", "CONFIG SET timeout {}",
                     lambda client, n: client.ask("CONFIG", "GET", "timeout")[1] == b"%d" % n),
    "user": ("user app on ~{}", "ACL SETUSER app reset on ~{}",
             lambda client, n: b"~%d" % n in client.ask("ACL", "GETUSER", "app")),
}


class OlderEdits(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(short_timeout=True)
        self.node, self.file = self.cluster.nodes[2], self.cluster.directory / "node.conf"
        self.file.write_text("")
        self.node.command.insert(1, str(self.file))
        self.enterContext(self.cluster)
        self.client = self.enterContext(self.enterContext(StandaloneProxy(self.cluster.nodes)).connect())

    def edit(self, text, seconds_later):
        """The time is moved, so that the order of two steps within a tick of the file system's clock is certain."""
        self.file.write_text(text + "\n")
        os.utime(self.file, (time.time() + seconds_later,) * 2)

    def test_each_kind_of_setting_in_each_order(self):
        numbers = itertools.count(1000, 2)
        for kind, is_down, is_edit_older in itertools.product(KINDS, (False, True), (False, True)):
            (line, command, holds), edited = KINDS[kind], next(numbers)
            if is_down:
                self.node.stop()
            if is_edit_older:
                self.edit(line.format(edited), -0.1)
            self.client.ask(*command.format(edited + 1).split())
            if not is_down:
                self.cluster.wait_equal()
                self.edit(self.file.read_text() + "# an unrelated edit", 0.1)
                self.node.stop()
            if not is_edit_older:
                self.edit(line.format(edited), 0.1)
            seen = len(self.node.log.read_text())
            self.node.start()
            outcome = "is not in force" if is_edit_older else "has changed in this node's configuration"
            wait_for(lambda: outcome in self.node.log.read_text()[seen:], outcome)  # pylint: disable=cell-var-from-loop
            wait_until_whole(self.cluster.nodes)
            wait_for(lambda: holds(self.client, edited + is_edit_older),  # pylint: disable=cell-var-from-loop
                     f"{kind}, {is_down=}, {is_edit_older=}")

    def test_the_second_change_of_the_password_survives_the_first_edit(self):
        self.client.ask("CONFIG", "SET", "requirepass", "first")
        self.edit("requirepass first", -0.1)
        self.client.ask("ACL", "SETUSER", "default", ">second")
        self.node.kill()
        self.node.start()

        def serves_with(password):
            with self.node.connect() as direct:
                return not direct.call("AUTH", password).is_error and direct.info("raft")["raft_leader_id"] != "0"
        wait_for(lambda: serves_with("second"), "the new password at the restarted node")
        self.client.ask("SET", "barrier", 1)
        self.assertNotIn("setting it on all nodes", self.node.log.read_text())
