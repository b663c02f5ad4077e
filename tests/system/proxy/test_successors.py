"""A proxy that has served follows only its groups and their successors. REDRAFT_SEED seeds the generated histories."""

import itertools
import random
import shutil
import signal
import tempfile
from pathlib import Path

from cluster import ADMIN, SERVER, Cluster, StandaloneProxy, free_ports, fresh_seed, wait_for
from disasters.waiting_groups import WAIT, addresses, info, lose_disks, wait_until_waiting
from released.test_released import unpack_server
from resp import Connection
from shards.routing import Movable, pipeline
from shards.sharded import ask, call
from shards.test_backup import WithTools
from shards.test_identity import empty, set_option
from tls.certificates import Authority

SMALL = WAIT[2:]
PROXY_SECRET = ("--proxy-secret", "of the proxies")
SECRETS = ("--cluster-secret", "of the nodes", *PROXY_SECRET)
FOREIGN, REPLACED = "another cluster than the one that this proxy has served", "a group that was replaced"


def cut_off(*nodes):
    """Starts the nodes with another cluster-secret, so that only proxies and they themselves can reach them."""
    for node in nodes:
        node.kill()
        set_option(node, "--cluster-secret", "of those that are cut off")
        node.start()


class WithProxy(WithTools):
    def recover(self, directory):
        self.tool("--recover", directory, "--yes-abandon-the-lost-majority")

    def wait_for_refusal(self, proxy, reason):
        wait_for(lambda: reason in proxy.get("/readyz")[1], "refusal")

    def wait_for_value(self, proxy, key, value):
        wait_for(lambda: call(proxy, "GET", key) == value, f"value {value} at the proxy", 60)

    def assert_refuses(self, client, reason, key="key"):
        for reply in pipeline(client, [("GET", key), ("SET", key, "lost"), ("SET", "{%s}lock" % key, 1, "NX")]):
            self.assertRegex(str(reply.value), f"CLUSTERDOWN .*{reason}")


class OneShard(WithProxy):
    def start(self):
        """Returns a cluster, its proxy, a follower that has all writes, and the other nodes."""
        cluster = self.enterContext(Cluster(options=(*SMALL, *SECRETS), short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes, *PROXY_SECRET))
        ask(proxy, "SET", "key", "old")
        cluster.wait_equal()
        survivor = cluster.followers()[0]
        return cluster, proxy, survivor, [node for node in cluster.nodes if node is not survivor]

    def test_nodes_that_have_lost_their_volumes_get_no_client_until_they_are_restored(self):
        cluster, proxy, _, _ = self.start()
        client = self.enterContext(proxy.connect())
        client.ask("PING")
        self.admin(cluster.wait_leader(), "backup", cluster.directory / "backup")
        lose_disks(cluster.nodes)
        cluster.start()
        self.wait_for_refusal(proxy, FOREIGN)
        self.assert_refuses(client, f"{FOREIGN}.*restart the proxy")
        self.assertIn(FOREIGN, proxy.log_tail())
        self.assertEqual(ask(cluster.wait_leader(), "DBSIZE"), 0)

        for node in cluster.nodes:
            node.command += WAIT[:2]
        lose_disks(cluster.nodes)
        wait_until_waiting(cluster.nodes)
        self.tool("--yes", "--timeout", 120, "restore", cluster.directory / "backup", "--nodes",
                  addresses(*cluster.nodes), program=ADMIN)
        self.assertTrue(client.at_end())
        self.wait_for_value(proxy, "key", b"old")

    def test_it_does_not_return_to_the_lost_nodes_while_the_survivor_is_down(self):
        cluster, proxy, survivor, lost = self.start()
        for node in cluster.nodes:
            node.kill()
        self.recover(survivor.directory)
        survivor.start()
        self.wait_for_value(proxy, "key", b"old")
        ask(proxy, "SET", "key", "new")
        survivor.kill()
        for node in lost:
            node.start()
        cluster.wait_leader()
        self.wait_for_refusal(proxy, REPLACED)
        self.assert_refuses(self.enterContext(proxy.connect()), REPLACED)
        survivor.start()
        self.wait_for_value(proxy, "key", b"new")

    def test_it_leaves_a_replaced_group_that_still_serves(self):
        cluster, proxy, survivor, lost = self.start()
        proxy.signal(signal.SIGSTOP)
        survivor.kill()
        cut_off(*lost)
        self.recover(survivor.directory)
        survivor.start()
        wait_for(lambda: ask(survivor, "SET", "key", "new"), "write at the survivor")
        wait_for(lambda: b"old" in [call(node, "GET", "key") for node in lost], "read at the old leader")
        proxy.signal(signal.SIGCONT)
        self.wait_for_value(proxy, "key", b"new")

    def test_a_proxy_follows_a_new_cluster_until_it_has_served_and_after_its_restart(self):
        cluster = self.enterContext(Cluster(1, SMALL))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        lose_disks(cluster.nodes)
        ask(cluster.wait_leader(), "SET", "key", "second")
        self.wait_for_value(proxy, "key", b"second")
        lose_disks(cluster.nodes)
        self.wait_for_refusal(proxy, FOREIGN)
        proxy.kill()
        proxy.start()
        self.wait_for_value(proxy, "key", None)


class Generated(WithProxy):
    """One address gets one group after the other. The model knows only when each was made, and from which."""

    def play(self, server, steps):
        rng, cluster = random.Random(fresh_seed()), self.enterContext(Cluster(1, SMALL, server=server))
        (node,), proxy = cluster.nodes, self.enterContext(StandaloneProxy(cluster.nodes))
        ask(proxy, "SET", "key", 0)
        families, followed, running = [0], 0, 0  # the family of each group; a group is its position in this list

        def path(kind, group):
            return cluster.directory / f"{kind}{group}"
        for _ in range(steps):
            self.admin(node, "backup", path("backup", running))
            node.stop()
            node.directory.rename(path("data", running))
            source, action = rng.randrange(len(families)), rng.choice(("bootstrap", "recover", "restore", "return"))
            running = source if action == "return" else len(families)
            if action == "return":
                path("data", source).rename(node.directory)
            else:
                families.append(running if action == "bootstrap" else families[source])
            if action == "recover":
                self.recover(shutil.copytree(path("data", source), node.directory))
            if action == "restore":
                self.tool("--restore", path("backup", source), "--dir", node.directory)
            wait_for(lambda: "cannot connect" in proxy.get("/readyz")[1], "noticed stop")
            node.start()
            wait_for(lambda: ask(node, "SET", "key", running), "write")
            if families[running] == 0 and running >= followed:
                followed = running
                self.wait_for_value(proxy, "key", b"%d" % running)
            else:
                self.wait_for_refusal(proxy, FOREIGN if families[running] else REPLACED)

    def test_histories(self):
        self.play(SERVER, 8)

    def test_histories_of_the_previous_release(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        server = unpack_server("d6df3cc9", directory)
        self.tool = lambda *words, status=0, program=SERVER: WithTools.tool(self, *words, program=server)
        self.admin = lambda node, _, file: self.tool("--backup", addresses(node), file)
        self.play(server, 6)


class Shards(WithProxy):
    def setUp(self):
        self.cluster = self.enterContext(Movable(2, options=(*SMALL, *SECRETS), short_timeout=True, proxy=True))
        self.proxy = self.enterContext(StandaloneProxy(self.cluster.nodes, *PROXY_SECRET))
        self.keys = [self.cluster.new_key(position).decode() for position in range(2)]
        ask(self.proxy, "MSET", *itertools.chain(*[(key, "old") for key in self.keys]))

    def lose_unnoticed(self, node):
        self.proxy.signal(signal.SIGSTOP)
        node.kill()

    def return_cut_off(self, node, key):
        """Starts a node that speaks TLS to its peers, which do not. It serves its clients all the same."""
        authority = Authority(self.cluster.directory)
        authority.sign("server")
        node.command += map(str, (*authority.server_options(), "--tls-cluster", "yes", "--tls-port", *free_ports(1)))
        node.start()
        wait_for(lambda: ask(node, "SET", key, "lost"), "write at the node that is cut off")
        self.proxy.signal(signal.SIGCONT)

    def replace_while_cut_off(self, position):
        cluster, key = self.cluster, self.keys[position]
        old, kept = cluster.nodes[position], cluster.nodes[1 - position]
        self.admin(kept, "backup", cluster.directory / "backup")
        clients = [self.enterContext(Connection(port)) for port in (self.proxy.port, kept.proxy_port)]
        self.assertEqual([client.ask("GET", key) for client in clients], [b"old"] * 2)
        self.lose_unnoticed(old)
        (new,) = cluster.start_group(1, *WAIT[:2], wait=False)
        wait_until_waiting([new])
        self.admin(kept, "--timeout", 120, "shard", "restore", position + 1, cluster.directory / "backup", "--nodes",
                   addresses(new))
        self.return_cut_off(old, key)
        self.assertEqual([client.at_end() for client in clients], [True] * 2)
        self.wait_for_value(self.proxy, key, b"old")
        new.kill()
        self.assert_refuses(self.enterContext(self.proxy.connect()), "", key)

    def test_a_replaced_home_shard_that_is_cut_off_loses_its_clients(self):
        self.replace_while_cut_off(0)

    def test_so_does_another_shard(self):
        self.replace_while_cut_off(1)

    def test_an_emptied_home_shard_that_is_cut_off_gets_no_client(self):
        home = self.cluster.nodes[0]
        empty(home)
        set_option(home, "--initial-slots", "all")
        cut_off(home)
        self.cluster.leader([home])
        self.wait_for_refusal(self.proxy, FOREIGN)
        self.assert_refuses(self.enterContext(self.proxy.connect()), FOREIGN, self.keys[0])
        self.assertEqual(ask(home, "DBSIZE"), 0)

    def test_it_leaves_a_home_shard_that_was_removed_by_force_and_does_not_return(self):
        home, other = self.cluster.nodes
        self.lose_unnoticed(home)
        self.admin(other, "shard", "remove", 1, "--force")
        self.admin(other, "shard", "rebalance")
        self.return_cut_off(home, self.keys[0])
        self.wait_for_value(self.proxy, self.keys[0], None)
        other.kill()
        self.wait_for_refusal(self.proxy, REPLACED)

    def test_it_follows_the_home_shard_to_a_group_that_has_joined_unnoticed(self):
        self.proxy.signal(signal.SIGSTOP)
        (new,) = self.cluster.add_shard()
        for number in (2, 1):
            self.admin(new, "--timeout", 120, "shard", "remove", number)
        self.assertEqual(info(new, "shards")["shard_id"], "3")
        self.proxy.signal(signal.SIGCONT)
        for key in self.keys:
            self.wait_for_value(self.proxy, key, b"old")
