"""One link carries all clients of a proxy. It may break, stall or be flooded, and no client may suffer for another."""

import random
import signal
import socket
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import BUILD, SANITIZED, SLOWDOWN, Proxied, free_ports, fresh_seed, wait_for
from proxy.leaders import blocked_ids
from proxy.link_relay import LinkRelay
from resp import Connection, command
from sync_gate import SyncGate
from tls.certificates import Authority, SecureCluster

MEGABYTE = 1 << 20


def stat(connection, name):
    return int(connection.info("everything")[name])


class LinkTest(unittest.TestCase):
    def start(self, cluster):
        self.cluster = self.enterContext(cluster)
        self.leader, (self.home, self.third) = cluster.wait_leader(), cluster.followers()
        self.admin = self.enterContext(self.leader.connect())

    def connect(self, node=None):
        client = self.enterContext(Connection((node or self.home).proxy_port, timeout=30 * SLOWDOWN))
        client.ask("PING")
        return client


class Sharing(LinkTest):
    def setUp(self):
        self.start(Proxied())

    def test_clients_need_no_connection_to_the_leader_and_count_once(self):
        def descriptors():
            return len(list(Path(f"/proc/{self.leader.pid}/fd").iterdir()))
        self.connect()
        before = descriptors()
        for _ in range(200):
            with Connection(self.home.proxy_port) as client:
                client.ask("INCR", "requests")
        for node in self.cluster.nodes * 20:
            self.connect(node)
        wait_for(lambda: stat(self.admin, "connected_clients") == 62, "count of clients")
        self.assertEqual(stat(self.admin, "proxied_clients"), 61)
        self.assertEqual(len(self.admin.ask("CLIENT", "LIST").splitlines()), 62)
        self.assertLess(descriptors(), before + 20 + 10)  # the leader has the clients of its own proxy port

    def test_maxclients_applies_to_proxied_clients_in_addition(self):
        self.connect()
        self.admin.ask("CONFIG", "SET", "maxclients", 5)
        for _ in range(4):
            self.enterContext(self.leader.connect()).ask("PING")
            self.connect()
        with Connection(self.home.proxy_port) as client:
            self.assertEqual(client.call("PING").value, b"ERR max number of clients reached")

    def test_clients_that_block_flood_or_do_not_read_delay_no_other(self):
        blocked, deaf, flooding, modest = (self.connect() for _ in range(4))
        modest.ask("SET", "large", "x" * MEGABYTE)
        deaf.send_raw(command("GET", "large") * 200)
        flooding.set_timeout(2)
        blocked.send("BLPOP", "queue", 0)
        with self.assertRaises(TimeoutError):
            flooding.send_raw(command("BLPOP", "other", 0) + command("ECHO", "x" * MEGABYTE) * 100)
        self.assertEqual([modest.ask("INCR", "n") for _ in range(100)], list(range(1, 101)))
        modest.ask("RPUSH", "queue", "job")
        self.assertEqual(blocked.read().plain(), [b"queue", b"job"])
        self.assertEqual({len(deaf.read().value) for _ in range(200)}, {MEGABYTE})

    def test_the_buffer_limits_close_only_their_client(self):
        subscriber, sender, other = (self.connect() for _ in range(3))
        self.admin.ask("CONFIG", "SET", "client-output-buffer-limit", "pubsub 2mb 0 0",
                       "client-query-buffer-limit", "1mb")
        subscriber.ask("SUBSCRIBE", "news")
        wait_for(lambda: other.ask("PUBLISH", "news", "x" * 500_000) == 0, "end of the subscriber", step=0)
        sender.send_raw(command("SET", "key", "x" * 3 * MEGABYTE)[:MEGABYTE + 100_000])
        self.assertTrue(sender.at_end())
        self.assertEqual(other.ask("PING"), b"PONG")

    def test_a_script_is_killed_through_its_own_link(self):
        self.admin.ask("CONFIG", "SET", "busy-reply-threshold", 50)
        for node in self.home, self.leader:
            runner, killer = self.connect(node), self.connect(node)
            runner.send("EVAL_RO", "while true do end", 0)
            wait_for(lambda: killer.call("PING").value.startswith(b"BUSY"), "busy script")
            runner.send("ECHO", "after")
            killer.ask("SCRIPT", "KILL")
            self.assertRegex(runner.read().value, b"killed by user")
            self.assertEqual(runner.read().value, b"after")

    def test_no_text_of_a_user_steers_the_proxy(self):
        client = self.connect()
        with socket.create_server(("127.0.0.1", 0)) as decoy:
            decoy.setblocking(False)
            before = stat(self.admin, "total_connections_received")
            for text in ("CLUSTERDOWN x", f"MOVED 1 127.0.0.1:{decoy.getsockname()[1]}", "INDOUBT x", "LOADING x",
                         "CLOSED by the server", "DEFERRED", "MISROUTED 1 2"):
                for words in (("FT.SEARCH", text, "*"), ("FT.AGGREGATE", text, "*"), ("DEBUG", "ERROR", "-" + text),
                              ("EVAL", "redis.call('INCR', 'runs') return {err = ARGV[1]}", 0, text),
                              ("EVAL_RO", "return {err = ARGV[1]}", 0, text)):
                    self.assertEqual(client.call(*words).raw, self.admin.call(*words).raw, words)
            self.assertRaises(BlockingIOError, decoy.accept)
        self.assertEqual(client.ask("GET", "runs"), b"14")
        self.assertLessEqual(stat(self.admin, "total_connections_received"), before + 2)  # the links of other nodes


class Liveness(LinkTest):
    def test_no_job_goes_to_the_workers_of_a_silent_proxy(self):
        self.start(Proxied(short_timeout=True))
        workers = [self.connect() for _ in range(20)]
        for worker in workers:
            worker.send("BRPOP", "jobs", 0)
        wait_for(lambda: len(blocked_ids(self.admin)) == 20, "blocked workers")
        self.home.signal(signal.SIGSTOP)
        wait_for(lambda: not blocked_ids(self.admin), "end of the sessions")
        for job in range(30):
            self.assertEqual(self.admin.ask("LPUSH", "jobs", job), job + 1)
        self.home.signal(signal.SIGCONT)
        self.assertEqual(sorted(int(worker.read().plain()[1]) for worker in workers), list(range(20)))

    def test_a_busy_leader_or_follower_keeps_its_link(self):
        self.start(Proxied(short_timeout=True))
        monitor = self.connect()
        monitor.ask("MONITOR")  # it would be closed with the link
        with self.home.connect() as at_home:
            at_home.send("DEBUG", "SLEEP", 3)
            self.admin.ask("DEBUG", "SLEEP", 3)
            at_home.read()
        self.admin.ask("ECHO", "end")
        self.assertTrue(any(b'"end"' in monitor.read().value for _ in range(5)))


class Relayed(LinkTest):
    def setUp(self):
        cluster = Proxied(options=["--election-timeout", 2000 * SLOWDOWN])
        relays = {node: self.enterContext(LinkRelay(node)) for node in cluster.nodes}
        self.start(cluster)
        self.relay = relays[self.leader]
        wait_for(lambda: self.connect() and self.relay.accepted >= 2, "links through the relay")

    def test_resets_are_only_a_pause(self):
        dice, term = random.Random(fresh_seed()), self.cluster.term_and_leader()
        rounds, stop = [0] * 6, []

        def work(number, client):
            key, queue = f"count{number}", f"queue{number}"
            while not stop:
                count = rounds[number] * 2
                value = b"%d" % count + b"." * (200_000 if number == 0 else 0)
                client.send_raw(b"".join(command(*words) for words in [
                    ("INCR", key), ("GET", key), ("LPUSH", queue, value), ("BRPOP", queue, 0), ("MULTI",),
                    ("INCR", key), ("EXEC",)]))
                self.assertEqual([client.read().plain() for _ in range(7)],
                                 [count + 1, b"%d" % (count + 1), 1, [queue.encode(), value], b"OK", b"QUEUED",
                                  [count + 2]])
                rounds[number] += 1

        with ThreadPoolExecutor(len(rounds)) as pool:
            workers = [pool.submit(work, number, self.connect()) for number in range(len(rounds))]
            try:
                for _ in range(25):
                    before = list(rounds)
                    wait_for(lambda: any(map(lambda one: one.done(), workers)) or
                             all(now > then + 1 for now, then in zip(rounds, before)), "progress", step=0.003)
                    self.relay.reset(dice.choice([("proxy",), ("proxy", "node")]))
            finally:
                stop.append(True)
            for worker in workers:
                worker.result()
        self.assertEqual(self.cluster.term_and_leader(), term)

    def test_a_reset_closes_only_the_subscribers_that_have_missed_a_relayed_message(self):
        self.admin.ask("CONFIG", "SET", "proxy-publish", "relay")
        quiet, missing = self.connect(), self.connect()
        quiet.ask("SUBSCRIBE", "quiet")
        missing.ask("SUBSCRIBE", "missing")
        self.admin.ask("PUBLISH", "quiet", "before")
        self.assertEqual(quiet.read().plain()[2], b"before")
        self.relay.flowing.clear()
        self.admin.ask("PUBLISH", "missing", "lost")
        self.relay.reset()
        self.relay.flowing.set()
        self.assertTrue(missing.at_end())
        self.assertEqual(quiet.ask("PING"), [b"pong", b""])
        self.admin.ask("PUBLISH", "quiet", "after")
        self.assertEqual(quiet.read().plain()[2], b"after")

    def test_clients_get_errors_while_the_link_stalls_and_continue_afterwards(self):
        writer, reader = self.connect(), self.connect()
        self.relay.flowing.clear()
        writer.send("INCR", "n")
        reader.send("GET", "other")
        self.assertRegex(writer.read().value, b"^INDOUBT")
        self.assertRegex(reader.read().value, b"^CLUSTERDOWN")
        self.relay.flowing.set()
        wait_for(lambda: reader.ask("PING"), "new link")
        self.assertIsNone(writer.ask("GET", "n"))  # the request came after its session had ended


class Failover(LinkTest):
    def test_tls_clients_share_one_handshake(self):
        authority = Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("server")
        cluster = SecureCluster(authority, options=["--tls-cluster", "yes"], short_timeout=True)
        for node, port in zip(cluster.nodes, free_ports(3)):
            node.proxy_port = port
            node.command += ["--proxy-port", str(port)]
        self.start(cluster)
        clients = [self.connect() for _ in range(300)]
        self.leader.kill()
        self.assertEqual([client.ask("INCR", "n") for client in clients], list(range(1, 301)))
        self.assertLess(len(list(Path(f"/proc/{self.third.pid}/fd").iterdir())), 100)

    @unittest.skipIf(SANITIZED, "it preloads a library")
    def test_no_name_server_is_needed_while_the_nodes_reach_each_other(self):
        switch = Path(self.enterContext(tempfile.TemporaryDirectory()), "fail")
        cluster = Proxied(options=["--cluster-secret", "of-the-nodes"], short_timeout=True)
        for node in cluster.nodes:
            node.command[node.command.index(cluster.members)] = cluster.members.replace("127.0.0.1", "localhost")
            node.environment = {"LD_PRELOAD": str(BUILD / "libfailing_lookups.so"), "FAILING_LOOKUPS": str(switch)}
        self.start(cluster)
        switch.touch()
        cluster.hand_over(self.third)
        self.assertEqual([self.connect().ask("INCR", "n") for _ in range(50)], list(range(1, 51)))
        self.assertLess(len(self.home.threads()), 20)

    @unittest.skipIf(SANITIZED, "it preloads a library")
    def test_an_election_with_slow_disks_takes_one_term_and_causes_no_error(self):
        dice, cluster = random.Random(fresh_seed()), Proxied(short_timeout=True)
        gates = [SyncGate() for _ in cluster.nodes]
        for node, gate in zip(cluster.nodes, gates):
            self.addCleanup(gate.close)
            node.environment = gate.environment
        self.start(cluster)
        client, (term, _) = self.connect(), cluster.term_and_leader()
        for gate in gates:
            gate.slow_down(dice.randint(300, 500))
        client.ask("INCR", "n")
        client.send("INCR", "n")
        self.leader.kill()
        self.assertEqual([client.read().plain(), client.ask("INCR", "n")], [2, 3])
        self.assertEqual(cluster.term_and_leader()[0], term + 1)


if __name__ == "__main__":
    unittest.main()
