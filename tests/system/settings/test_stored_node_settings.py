"""Node settings that were set at a proxy port, against the configuration files, restarts and restores."""

import json
import random
import unittest

from cluster import free_ports, wait_for
from http_port import get
from settings.configured import Configured
from shards.routing import Movable
from shards.sharded import ask, call
from shards.test_backup import LONG, WithTools
from shards.test_identity import empty
from resp import Connection

FAST_ELECTIONS = "election-timeout 1000"


def set_for_all(node, *words):
    with Connection(node.proxy_port, timeout=60) as client:
        client.ask("CONFIG", "SET", *words)


def value(node, name):
    return call(node, "CONFIG", "GET", name)[1].decode()


def wait_for_values(nodes, name, wanted):
    wait_for(lambda: [value(node, name) for node in nodes] == wanted, f"{name} {wanted}", 30)


class Model:
    """Predicts one setting of three nodes from the rules of the manual. Lower values are weaker if it is `durable`."""

    def __init__(self, name, default, values, durable=False):
        self.name, self.default, self.values, self.durable = name, default, values, durable
        self.lines, self.current, self.stored = [None] * 3, [default] * 3, None

    def own(self, node):
        return self.lines[node] or self.default

    def after_start(self, node):
        if self.stored is None:
            return self.own(node)
        return max(self.stored, self.own(node), key=self.values.index) if self.durable else self.stored

    def set_at_proxy(self, wanted):
        self.stored, self.current = wanted, [wanted] * 3

    def from_config(self):
        if self.stored is not None:
            self.stored, self.current = None, [self.own(node) for node in range(3)]

    def restart(self, node, line):
        before, self.lines[node] = self.lines[node], line
        if line != before and self.stored not in (None, self.own(node)) and (line or before == self.stored):
            self.stored = line
            self.current = [self.after_start(other) for other in range(3)]
        self.current[node] = self.after_start(node)


class OneGroup(WithTools):
    def test_generated_changes_and_restarts_follow_the_model(self):
        for seed in range(6 if LONG else 1):
            with self.subTest(seed=seed), Configured(3, [FAST_ELECTIONS]) as cluster:
                self.play(random.Random(seed), cluster)

    def play(self, dice, cluster):
        models = [Model("appendfsync", "always", ["no", "everysec", "always"], durable=True),
                  Model("slowlog-max-len", "128", ["5", "6", "128"])]
        for _ in range(40 if LONG else 12):
            position, model, step = dice.randrange(3), dice.choice(models), dice.random()
            node = cluster.nodes[position]
            if step < 0.35:
                model.set_at_proxy(wanted := dice.choice(model.values))
                set_for_all(node, model.name, wanted)
            elif step < 0.5:
                model.from_config()
                with node.connect(dice.choice(("main", "proxy"))) as client:
                    client.ask("CONFIG", "SET", "from-config", model.name)
            else:
                if dice.random() < 0.3:
                    node.ask("SAVE")
                for one in models:
                    one.restart(position, dice.choice([None, *one.values, *[one.lines[position]] * 3]))
                lines = [f"{one.name} {one.lines[position]}" for one in models if one.lines[position]]
                cluster.restart(node, FAST_ELECTIONS, *lines)
            cluster.wait_equal()
            for one in models:
                wait_for_values(cluster.nodes, one.name, one.current)

    def test_a_rewritten_line_is_no_change_and_cluster_settings_return_to_their_lines(self):
        lines = ("timeout 50", "maxmemory 100000000")
        with Configured(1, lines) as cluster:
            node, = cluster.nodes
            set_for_all(node, "timeout", 60, "hz", 20, "maxmemory", 200000000)
            node.ask("CONFIG", "SET", "from-config", "maxmemory")
            node.ask("CONFIG", "REWRITE")
            set_for_all(node, "timeout", 70, "hz", 30)
            node.stop()
            cluster.start()
            node.wait_log("run CONFIG SET from-config timeout")
            self.assertEqual([node.value(name) for name in ("timeout", "hz", "maxmemory")], ["70", "30", "100000000"])
            node.ask("CONFIG", "SET", "maxclients", 99)
            node.ask("CONFIG", "SET", "FROM-CONFIG", "timeout", "from-config", "maxclients")
            self.assertEqual([node.value(name) for name in ("timeout", "maxclients")], ["60", "10000"])
            self.assertIn("Unknown option", call(node, "CONFIG", "SET", "from-config", "nothing"))

    def test_each_weak_setting_is_named(self):
        http_port, = free_ports(1)
        with Configured(1, [f"http-port {http_port}", "min-replicas-to-write 0", "read-mode stale"]) as cluster:
            node, = cluster.nodes
            node.http_port = http_port
            chosen = {"maxmemory-policy": "allkeys-lru", "import-mode": "yes", "proxy-pipeline-order": "shard",
                      "proxy-retry-writes": "no", "proxy-publish": "relay", "audit-interval": "0", "read-mode": "stale"}
            node.ask("CONFIG", "SET", "maxmemory", "1gb", *(word for pair in chosen.items() for word in pair))
            self.assertIn("healthy", self.admin(node, "status"))
            set_for_all(node, "appendfsync", "no")
            status = self.admin(node, "status", status=1)

            def page():
                text = " ".join(problem["what"] for problem in json.loads(get(node, "/status.json")[1])["problems"])
                return "appendfsync" in text and text
            for name, weak in {**chosen, "appendfsync": "no"}.items():
                self.assertEqual(status.count(f"'{name} {weak}'"), 1, status)
                self.assertIn(f"'{name} {weak}'", wait_for(page, "news on the page"))
                self.assertIn(f'redraft_weak_setting{{setting="{name}"}} 1', get(node, "/metrics")[1])
            node.ask("CONFIG", "SET", "from-config", "appendfsync")
            self.assertNotIn("appendfsync", self.admin(node, "status"))


class Restores(WithTools):
    def check_restore(self, shards):
        cluster = self.enterContext(Movable(0, proxy=True))
        cluster.start_group()
        set_for_all(cluster.nodes[0], "appendfsync", "no", "timeout", 900, "maxmemory", 200000000)
        for _ in range(shards - 1):
            added, = cluster.add_shard()
            wait_for_values([added], "timeout", ["900"])
            self.assertEqual(value(added, "appendfsync"), "always")
        backup = cluster.directory / "backup.file"
        self.admin(cluster.nodes[0], "backup", backup)
        empty(*cluster.nodes)
        for node in cluster.nodes:
            node.command += ["--bootstrap", "no"]
            node.start()
        nodes = ",".join(f"127.0.0.1:{node.port}" for node in cluster.nodes)
        self.admin(cluster.nodes[0], "restore", backup, "--nodes", nodes)
        for name, wanted in ("appendfsync", "always"), ("timeout", "0"), ("maxmemory", "200000000"):
            wait_for_values(cluster.nodes, name, [wanted] * shards)

        set_for_all(cluster.nodes[-1], "timeout", 800)
        wait_for_values(cluster.nodes, "timeout", ["800"] * shards)
        ask(cluster.nodes[-1], "CONFIG", "SET", "from-config", "timeout")
        wait_for_values(cluster.nodes, "timeout", ["0"] * shards)

    def test_one_group_gets_only_the_cluster_settings_back(self):
        self.check_restore(shards=1)

    def test_three_shards_get_only_the_cluster_settings_back(self):
        self.check_restore(shards=3)


if __name__ == "__main__":
    unittest.main()
