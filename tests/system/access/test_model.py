"""Generated histories of logins, revocations and failures. A model says who may read: nobody else gets a value, and
nobody who may is closed. REDRAFT_SEED repeats a history."""

import contextlib
import copy
import dataclasses
import random
import signal
import unittest

from access.guarded import ADMIN, KEYS, Guarded, reads
from cluster import fresh_seed, wait_for
from resp import Connection
from sessions.failures import leader_of

NAMES = ("default", "ada", "bob", "eve")


@dataclasses.dataclass
class Client:
    connection: Connection
    user: str
    password: str
    node: object  # whose restart ends the connection; None at the standalone proxy
    key: str
    may_read: bool = True


class History(unittest.TestCase):
    ports = ("standalone", "standalone", "proxy", "main")
    faults = ("none", "crash", "crash", "silent leader", "silent proxy", "both silent")

    def begin(self, shards, **lines):
        self.random = random.Random(fresh_seed())
        self.cluster = self.enterContext(Guarded(shards, **lines))
        self.proxy = self.enterContext(self.cluster.proxy())
        self.passwords = {name: set() for name in NAMES}  # those that work now
        self.passwords["default"].add("word-0")
        self.used = {name: sorted(self.passwords[name]) for name in NAMES}
        self.clients, self.backup, self.count, self.history = [], None, 0, []
        for name in NAMES[1:]:
            self.grant(name)
        self.check()

    def new_word(self, prefix):
        self.count += 1
        return f"{prefix}-{self.count}"

    def expect(self, found, wanted, what):
        self.assertEqual(found, wanted, f"{what}, after:\n" + "\n".join(self.history))

    def note(self, *words):
        self.history.append(" ".join(map(str, words)))

    def command(self, *words, nodes=None):
        self.note(" ", *words)
        return self.cluster.command(*words, node=self.random.choice(nodes or self.cluster.nodes))

    def grant(self, name):
        word = self.new_word("word")
        self.command("ACL", "SETUSER", name, "on", f">{word}", "~*", "+@all")
        self.passwords[name].add(word)
        self.used[name].append(word)
        return word

    def log_in(self, name, password):
        node = self.random.choice(self.cluster.nodes)
        key = self.random.choice(KEYS)
        kind = self.random.choice(self.ports)
        connection = self.enterContext(self.proxy.connect() if kind == "standalone" else node.open(kind))
        words = self.random.choice((("AUTH",), ("HELLO", 3, "AUTH")))
        is_admitted = not connection.call(*words, name, password).is_error
        self.expect(is_admitted, password in self.passwords[name], f"login of {name} with {password} at {kind}")
        if kind == "main" and is_admitted:
            connection.ask("READONLY")
            key = next(key for key in KEYS if reads(connection, key))
        host = None if kind == "standalone" else node
        self.clients.append(Client(connection, name, password, host, key, is_admitted))

    def check(self):
        """Clients without access ask first, because a mistake may be short."""
        for client in sorted(self.clients, key=lambda client: client.may_read):
            self.expect(reads(client.connection, client.key), client.may_read, f"read of {client}")
        self.forget(lambda client: not client.may_read or self.random.random() < 0.1)
        self.cluster.wait_whole()
        for name in NAMES:
            self.log_in(name, self.random.choice(self.used[name]))
            if self.passwords[name]:
                self.log_in(name, self.random.choice(sorted(self.passwords[name])))

    def forget(self, is_gone):
        gone = [client for client in self.clients if is_gone(client)]
        for client in gone:
            client.connection.close()
            self.clients.remove(client)

    @contextlib.contextmanager
    def disturbed(self):
        """Yields the nodes that answer, while clients are on their way to another leader."""
        fault = self.random.choice(self.faults)
        self.note("during:", fault)
        group = self.random.choice(self.cluster.groups)
        leader = leader_of(group)
        others = [node for node in self.cluster.nodes if node is not leader]
        if fault in ("silent proxy", "both silent"):
            # An idle link has no heartbeats, so the leader would not notice the silence without this subscriber.
            marker = self.enterContext(self.proxy.connect())
            marker.ask("HELLO", 2, "AUTH", *ADMIN, "SETNAME", "marker")
            marker.ask("SUBSCRIBE", "news")
            self.proxy.signal(signal.SIGSTOP)
        if fault == "crash":
            leader.kill()
            self.forget(lambda client: client.node is leader)
        elif fault in ("silent leader", "both silent"):
            leader.signal(signal.SIGSTOP)
        elif fault == "silent proxy":
            wait_for(lambda: b" name=marker " not in leader_of(self.cluster.groups[0]).ask("CLIENT", "LIST"),
                     "end of the link")
        leader_of(group if fault in ("none", "silent proxy") else [node for node in group if node is not leader])
        yield others
        self.proxy.signal(signal.SIGCONT)
        if fault in ("silent proxy", "both silent"):
            marker.close()
        leader.signal(signal.SIGCONT)
        if fault == "crash":
            self.cluster.start_node(leader)
        if fault != "none":
            self.cluster.wait_whole()

    def revoke(self):
        name = self.random.choice(NAMES[1:])
        deletes = self.random.random() < 0.25
        if not self.passwords[name]:
            return self.grant(name)
        with self.disturbed() as nodes:
            if deletes:
                self.command("ACL", "DELUSER", name, nodes=nodes)
            else:
                self.command("ACL", "SETUSER", name, "off", "resetpass", nodes=nodes)
                self.command("CLIENT", "KILL", "USER", name, nodes=nodes)
        self.passwords[name].clear()
        for client in self.clients:
            client.may_read = client.may_read and client.user != name
        return self.grant(name) if self.random.random() < 0.5 else None

    def change_password(self):
        """Follows security.md. A node may restart between the steps, with the old or the new password in its file."""
        name = self.random.choice(("default", *NAMES))
        word = self.grant(name)
        if name == "default":
            self.cluster.lines["requirepass"] = self.random.choice((word, self.cluster.lines["requirepass"]))
        if self.random.random() < 0.5:
            self.restart()
            self.check()
        with self.disturbed() as nodes:
            if name == "default":
                self.command("CONFIG", "SET", "requirepass", word, nodes=nodes)
                self.cluster.lines["requirepass"] = word
            else:
                self.command("ACL", "SETUSER", name, "resetpass", f">{word}", nodes=nodes)
        self.passwords[name] = {word}

    def change_secret(self):
        kind = self.random.choice(("cluster", "proxy"))
        old, new = self.cluster.lines[f"{kind}-secret"], self.new_word(kind)
        self.note("change", old, "to", new)
        self.cluster.set_everywhere(**{f"{kind}_secret_also": new})
        self.cluster.set_everywhere(**{f"{kind}_secret": new, f"{kind}_secret_also": old})
        if kind == "proxy":
            self.proxy.secret_file.write_text(new)
        wait_for(lambda: f"use one {kind}-secret" in str(self.cluster.admin("status", status=None)), "one secret")
        self.cluster.set_everywhere(**{f"{kind}_secret_also": ""})
        self.fail_over()

    def fail_over(self):
        with self.disturbed():
            pass

    def restart(self):
        """The file may be a stale copy, with any password that the cluster has had."""
        node, word = self.random.choice(self.cluster.nodes), self.random.choice(self.used["default"])
        self.note("restart of", node.port, "with", word)
        node.kill()
        self.forget(lambda client: client.node is node)
        self.cluster.start_node(node, {"requirepass": word})
        self.cluster.wait_whole()

    def back_up_or_restore(self):
        if self.backup is None:
            self.backup = self.cluster.directory / self.new_word("backup"), copy.deepcopy(self.passwords)
            self.cluster.admin("backup", self.backup[0])
            return
        (path, passwords), self.backup = self.backup, None
        listed = self.cluster.restore(path)["restored_users"]
        self.expect(listed, [name for name in NAMES[1:] if passwords[name]], "users in the plan")
        self.passwords = {**passwords, "default": {self.cluster.lines["requirepass"]}}
        # The new cluster need not keep a client. It must not serve one whose password it does not accept.
        for client in self.clients:
            if client.node is None and client.password not in self.passwords[client.user]:
                client.connection.set_timeout(30)
                self.expect(reads(client.connection, client.key), False, f"read of {client}")
        self.forget(lambda _: True)
        self.proxy.stop()
        self.proxy.start()
        wait_for(lambda: self.proxy.get("/readyz")[0] == 200, "ready proxy")
        # The restored cluster does not know which passwords were added and removed after the backup.
        self.used["default"] = sorted({*passwords["default"], *self.passwords["default"]})

    def play(self, deck, rounds):
        for _ in range(rounds):
            for step in self.random.sample(deck, len(deck)):
                self.note(step.__name__)
                step()
                self.check()


class Model(History):
    def mix(self, shards, rounds):
        self.begin(shards)
        self.play([*[self.revoke] * 4, *[self.change_password, self.back_up_or_restore] * 2, self.change_secret,
                   self.restart], rounds)

    def test_a_short_history(self):
        self.mix(1, 1)

    def test_one_shard(self):
        self.mix(1, 4)

    def test_three_shards(self):
        self.mix(3, 4)


class PlantedBugs(History):
    """At feature level 6 the log does not record what was revoked. The model must notice that."""

    ports, faults = ("standalone",), ("silent proxy",)

    def test_a_ticket_that_outlives_a_kill(self):
        self.begin(1, **{"feature-level-max": 6})
        with self.assertRaisesRegex(AssertionError, "True != False : read of"):
            self.play([self.revoke], 30)

    def test_a_stale_file_that_wins(self):
        self.faults = ("none",)
        self.begin(1, **{"feature-level-max": 6})
        with self.assertRaisesRegex(AssertionError, "login of default"):
            self.play([self.change_password, self.restart], 50)
