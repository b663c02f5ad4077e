"""Clients work at a node or a standalone proxy that stops in order. Each write that has run must have been answered
before its connection closed, and each job must have been received or still be queued. REDRAFT_SEED varies the load."""

import random
import signal
import socket
import ssl
import tempfile
import threading
import unittest

from cluster import THREADS, Proxied, StandaloneProxy, free_ports, fresh_seed, wait_for
from resp import Closed, Connection, command
from sessions.failures import wait_until_whole
from shards.sharded import Sharded, ask, node_id
from tls.certificates import Authority, SecureConnection

SEED = fresh_seed()


class Repeater(threading.Thread):
    """Sends pipelines until the connection closes, and collects the replies that are no errors. With `ahead`, it sends
    the next pipeline before it reads, so it is never idle."""

    def __init__(self, connection, requests, ahead=False):
        super().__init__(daemon=True)
        self.connection, self.requests, self.ahead = connection, requests, ahead
        self.successes, self.reset, self.stopping = [], None, False
        self.start()

    def run(self):
        pipeline = b"".join(command(*words) for words in self.requests)
        try:
            self.connection.send_raw(pipeline * self.ahead)
            while not self.stopping:
                self.connection.send_raw(pipeline)
                for words in self.requests:
                    if not (reply := self.connection.read()).is_error:
                        self.successes.append((words[1], reply.plain()))
        except Closed:
            pass
        except (ssl.SSLError, OSError) as error:
            self.reset = error
        finally:
            self.connection.close()


class OrderlyStop(unittest.TestCase):
    def setUp(self):
        self.rng = random.Random(SEED)
        self.round = 0

    def check_stop(self, connect, stop, survivor, restart=lambda: None):
        """`survivor` connects to a port that serves afterwards. The jobs are pushed there if `stop` leaves it up."""
        self.round += 1
        prefix = f"{self.round}:"
        writers = [Repeater(connect(), [("INCR", f"{prefix}{number}:{i % 3}") for i in range(depth)], ahead)
                   for number, (depth, ahead) in enumerate([(1, False), (1, True), (self.rng.randint(2, 50), False),
                                                            (self.rng.randint(2, 50), True), (5000, False)])]
        queues = [prefix + "queue", prefix + "other"]
        consumers = [Repeater(connect(), [("BLPOP", *queues[:self.rng.randint(1, 2)], 0)]) for _ in range(20)]
        producer = Repeater(survivor(), [("RPUSH", queues[0], "job")])
        idle = self.enterContext(connect())
        idle.ask("PING")
        goal = self.rng.randint(20, 200)
        wait_for(lambda: all(one.successes for one in writers) and len(producer.successes) > goal, "load", 60)
        stop()
        for client in writers + consumers:
            client.join(60)
            self.assertEqual((client.is_alive(), client.reset), (False, None), client.requests[0])
        self.assertRaises(Closed, idle.read)
        producer.stopping = True
        producer.join(60)
        restart()
        with survivor() as connection:
            for writer in writers:
                for key in {words[1] for words in writer.requests}:
                    answered = [value for name, value in writer.successes if name == key]
                    self.assertEqual(answered, list(range(1, int(connection.ask("GET", key) or 0) + 1)), key)
            received = sum(len(consumer.successes) for consumer in consumers)
            self.assertEqual(received + connection.ask("LLEN", queues[0]), len(producer.successes))

    def check_node(self, node, group, connect, proxy, stop=None):
        def stop_and_wait():
            stop() if stop else node.signal(signal.SIGTERM)
            self.assertEqual(node.process.wait(60), 0)
            self.assertNotIn("have not got their replies", node.log_tail())

        def restart():
            node.start()
            wait_until_whole(group)
            wait_for(proxy.answers, "serving proxy")
        self.check_stop(connect, stop_and_wait, proxy.connect, restart)

    def start(self, cluster):
        self.enterContext(cluster)
        return cluster, self.enterContext(StandaloneProxy(cluster.nodes))

    def test_the_proxy_port_of_a_follower_and_of_the_leader(self):
        cluster, proxy = self.start(Proxied())
        for node in (cluster.followers()[0], cluster.wait_leader()):
            self.check_node(node, cluster.nodes, lambda: Connection(node.proxy_port), proxy)

    def test_the_main_port_of_the_leader(self):
        for options in ((), ("--cluster-enabled", "no", *THREADS), ("--redirect-mode", "proxy")):
            with self.subTest(options), Proxied(options=options) as cluster, StandaloneProxy(cluster.nodes) as proxy:
                if "proxy" in options:
                    self.check_stop(cluster.nodes[0].connect, cluster.nodes[0].stop, proxy.connect)
                else:
                    leader = cluster.wait_leader()
                    self.check_node(leader, cluster.nodes, leader.connect, proxy)

    def test_a_single_node_and_the_command_shutdown(self):
        with Proxied(1) as cluster:
            node, = cluster.nodes
            for port in (node.port, node.proxy_port):
                def shut_down():
                    with Connection(port) as connection:
                        self.assertRaises((Closed, ConnectionError), connection.call, "SHUTDOWN")
                    self.assertEqual(node.process.wait(60), 0)
                self.check_stop(lambda: Connection(port), shut_down, node.connect, cluster.start)

    def test_tls(self):
        authority = Authority(self.enterContext(tempfile.TemporaryDirectory(prefix="tls-")))
        for name in ("server", "client"):
            authority.sign(name)
        cluster = Proxied(options=[*authority.server_options(), *THREADS])
        for node in cluster.nodes:
            node.tls_ports = free_ports(2)
            node.command += ["--tls-port", str(node.tls_ports[0]), "--tls-proxy-port", str(node.tls_ports[1])]
        cluster, proxy = self.start(cluster)
        for which in (0, 1):
            node = cluster.wait_leader()
            self.check_node(node, cluster.nodes,
                            lambda: SecureConnection(node.tls_ports[which], authority.context("client")), proxy)

    def test_three_shards(self):
        for order in ("all", "shard"):
            options = ("--leader-spread", "no", "--proxy-pipeline-order", order)
            with self.subTest(order), Sharded(3, 3, options, proxy=True) as cluster, \
                    StandaloneProxy(cluster.groups[2]) as proxy:
                group = self.rng.choice(cluster.groups)
                node = cluster.leader(group) if order == "all" else self.rng.choice(group)
                self.check_node(node, group, lambda: Connection(node.proxy_port), proxy)

    def test_a_standalone_proxy(self):
        cluster, proxy = self.start(Proxied())
        self.check_stop(proxy.connect, lambda: self.assertEqual(proxy.stop(), 0), cluster.connect)

    def test_a_drained_node_dismisses_its_clients_and_serves_those_that_return(self):
        cluster, proxy = self.start(Proxied())
        node = cluster.followers()[0]
        self.check_stop(lambda: Connection(node.proxy_port), lambda: ask(node, "CLUSTER", "DRAIN", node_id(node)),
                        proxy.connect)
        with Connection(node.proxy_port) as returned:
            self.assertEqual([returned.ask("INCR", "n") for _ in range(2)], [1, 2])
            ask(node, "CLUSTER", "DRAIN", node_id(node), "ABORT")
            self.assertEqual(returned.ask("INCR", "n"), 3)
            ask(node, "CLUSTER", "DRAIN", node_id(node))
            self.assertRaises(Closed, returned.read)

    def test_shutdown_abort_opens_the_proxy_port_again(self):
        cluster = self.enterContext(Proxied(options=["--election-timeout", "20000", "--shutdown-timeout", "60"]))
        leader, followers = cluster.wait_leader(), cluster.followers()
        idle = self.enterContext(Connection(leader.proxy_port))
        idle.ask("PING")
        for node in followers:
            node.signal(signal.SIGSTOP)
        leader.signal(signal.SIGTERM)
        self.assertRaises(Closed, idle.read)
        self.assertRaises(ConnectionRefusedError, Connection, leader.proxy_port)
        ask(leader, "SHUTDOWN", "ABORT")
        for node in followers:
            node.signal(signal.SIGCONT)
        with wait_for(lambda: Connection(leader.proxy_port), "open proxy port") as connection:
            self.assertEqual(connection.ask("PING"), b"PONG")
        for node in cluster.nodes:
            node.kill()  # the followers may wait for an election

    def test_a_client_that_reads_only_after_a_long_pipeline_gets_its_replies(self):
        cluster = self.enterContext(Proxied(1, ["--shutdown-timeout", "60"]))
        node, = cluster.nodes
        for port in (node.port, node.proxy_port):
            with self.subTest(port), Connection(port) as client:
                ask(node, "DEL", "n")
                pipeline = command("INCR", "n") * 10_000
                client.send_raw(pipeline * 10 + b"*2\r\n")
                wait_for(lambda: ask(node, "GET", "n"), "first write")
                node.signal(signal.SIGTERM)
                # The pipeline never ends between two requests, so the client is never idle.
                chunk = pipeline[len(b"*2\r\n"):] + b"*2\r\n"
                for _ in range(400):
                    client.send_raw(chunk)
                client.socket.shutdown(socket.SHUT_WR)
                replies = b"".join(iter(lambda: client.socket.recv(1 << 20), b""))
                self.assertEqual(node.process.wait(60), 0)
                cluster.start()
                self.assertEqual(replies.count(b":"), int(ask(node, "GET", "n")))

    def test_a_client_that_never_reads_does_not_prevent_the_exit(self):
        cluster = self.enterContext(Proxied(1, ["--shutdown-timeout", "1"]))
        node, = cluster.nodes
        ask(node, "SET", "large", "x" * 1_000_000)
        for port in (node.port, node.proxy_port):
            client = self.enterContext(Connection(port))
            client.send_raw(command("GET", "large") * 100)
            client.read()
        self.assertEqual(node.stop(), 0)
        self.assertIn("have not got their replies", node.log_tail())
