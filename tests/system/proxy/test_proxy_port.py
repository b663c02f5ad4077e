"""Tests the proxy port, which must look like the same plain Redis on every node, whichever node leads and whatever
happens to the leader."""

import contextlib
import signal
import socket
import threading
import time
import unittest
import uuid

from cluster import Proxied, wait_for
from resp import Closed, Connection
from shards.sharded import Sharded, ask


class Counter(threading.Thread):
    """A client that knows nothing of the cluster. It sends one INCR after another for one counter on one connection,
    each with a CLIENT ONCE id if `ids` is set."""

    def __init__(self, node, name, ids=False):
        super().__init__(daemon=True)
        self.node, self.key, self.ids = node, f"counter:{name}", ids
        self.counted, self.in_doubt, self.other, self.last = 0, 0, [], 0
        self.stopping = threading.Event()

    def run(self):
        try:
            with Connection(self.node.proxy_port, timeout=60) as connection:
                while not self.stopping.is_set():
                    if self.ids:
                        connection.send("CLIENT", "ONCE", f"{time.time_ns() // 1_000_000}-{uuid.uuid4()}")
                    connection.send("INCR", self.key)
                    if self.ids and connection.read().is_error:
                        self.other.append("the id was refused")
                    reply = connection.read()
                    if reply.is_error and reply.value.startswith(b"INDOUBT"):
                        self.in_doubt += 1
                    elif reply.is_error or int(reply.value) <= self.last:
                        self.other.append(reply.raw)
                    else:
                        self.counted, self.last = self.counted + 1, int(reply.value)
        except (OSError, Closed) as error:
            self.other.append(error)


class AbandonedWrites(unittest.TestCase):
    """The node of the proxy holds the handshakes of new clients during an election, and then wins it."""

    def abandon_write(self, node):
        client = self.enterContext(Connection(node.proxy_port, timeout=30))
        client.send("RPUSH", "b", "late")
        time.sleep(0.5)  # the timeout of the client
        client.socket.shutdown(socket.SHUT_WR)
        return client

    def check(self, leader, nodes):
        node, other = (one for one in nodes if one is not leader)
        other.kill()
        other.command += ["--election-timeout", "600000"]
        leader.signal(signal.SIGSTOP)
        clients = [self.abandon_write(node)]
        wait_for(lambda: b"raft_leader_id:0" in ask(node, "INFO", "raft"), "election")
        clients += [self.abandon_write(node), self.abandon_write(node)]
        other.start()
        for client in clients:
            with contextlib.suppress(Closed):
                self.assertRegex(client.read().raw, b"^-CLUSTERDOWN ")
        wait_for(lambda: b"role:master" in ask(node, "INFO", "replication"), "new leader")
        self.assertEqual(ask(node, "RPUSH", "b", "new"), 1)

    def test_they_do_not_run(self):
        cluster = self.enterContext(Proxied(short_timeout=True))
        self.check(cluster.wait_leader(), cluster.nodes)

    def test_they_do_not_run_with_shards(self):
        cluster = self.enterContext(Sharded(2, 3, short_timeout=True, proxy=True))
        self.check(cluster.leader(cluster.groups[0]), cluster.groups[0])


class ProxyPort(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Proxied(short_timeout=True))

    def connect(self, node):
        connection = Connection(node.proxy_port, timeout=30)
        self.addCleanup(connection.close)
        return connection

    def test_every_node_is_one_plain_redis(self):
        clients = [self.connect(node) for node in self.cluster.nodes]
        for number, client in enumerate(clients):
            self.assertEqual(client.info("cluster")["cluster_enabled"], "0")
            self.assertEqual(client.info("replication")["role"], "master")
            client.ask("RPUSH", "list", number)
            self.assertEqual(clients[number - 1].ask("LLEN", "list"), number + 1)
        listener, waiter, other = clients
        listener.ask("SUBSCRIBE", "news")
        waiter.send("BLPOP", "queue", 0)
        self.assertEqual(other.ask("PUBLISH", "news", "hello"), 1)
        other.ask("RPUSH", "queue", "work")
        self.assertEqual(listener.read().raw, b"*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n")
        self.assertEqual(waiter.read().raw, b"*2\r\n$5\r\nqueue\r\n$4\r\nwork\r\n")

    def test_a_client_that_breaks_the_protocol_is_told_and_closed(self):
        client = self.connect(self.cluster.followers()[0])
        client.send_raw(b"PING\r\n*1\r\nx\r\n")
        self.assertEqual(client.read().raw, b"+PONG\r\n")
        self.assertEqual(client.read().raw, b"-ERR Protocol error: expected '$', got 'x'\r\n")
        self.assertTrue(client.at_end())

    def test_a_write_that_its_client_gave_up_on_does_not_undo_a_newer_one(self):
        leader, node = self.cluster.wait_leader(), self.cluster.followers()[0]
        leader.signal(signal.SIGSTOP)
        self.addCleanup(leader.signal, signal.SIGCONT)

        def write(number):
            with Connection(node.proxy_port, timeout=0.3) as client:
                return not client.call("RPUSH", "written", number).is_error

        acknowledged = 0
        for number in range(1, 60):
            with contextlib.suppress(OSError, Closed):
                if write(number):
                    acknowledged = number
                    break
        leader.signal(signal.SIGCONT)
        self.cluster.start()
        with self.cluster.connect() as connection:
            self.assertEqual(connection.ask("LRANGE", "written", -1, -1), [str(acknowledged).encode()])

    def test_clients_continue_across_leader_changes(self):
        def kill(leader):
            leader.kill()
            lost.append(leader)

        def stop(leader):
            leader.signal(signal.SIGSTOP)
            lost.append(leader)

        for number, way in enumerate((lambda leader: self.cluster.hand_over(), kill, stop)):
            lost = []
            leader = self.cluster.wait_leader()
            counters = [Counter(node, f"{number}:{i}", ids=i > 2) for i, node in enumerate(self.cluster.nodes * 2)]
            for counter in counters:
                counter.start()
            wait_for(lambda: all(counter.counted > 20 for counter in counters), "counting")
            way(leader)
            alive = [counter for counter in counters if counter.node not in lost]
            before = {counter: counter.counted for counter in alive}
            wait_for(lambda: all(counter.counted > before[counter] + 20 for counter in alive), "counting again")
            for node in lost:
                node.signal(signal.SIGCONT)
            for counter in counters:
                counter.stopping.set()
            with self.connect(alive[0].node) as client:
                for counter in alive:
                    counter.join(60)
                    self.assertEqual(counter.other, [])
                    total = int(client.ask("GET", counter.key))
                    self.assertGreaterEqual(total, counter.counted)
                    self.assertLessEqual(total, counter.counted + counter.in_doubt)
                    if counter.ids:
                        self.assertEqual(counter.in_doubt, 0)
            self.cluster.start()

    def test_a_connection_keeps_its_state(self):
        leader = self.cluster.wait_leader()
        follower = self.cluster.followers()[0]
        client, listener = self.connect(follower), self.connect(follower)
        client.ask("ACL", "SETUSER", "ada", "on", ">secret", "allcommands", "allkeys", "allchannels")
        client.ask("AUTH", "ada", "secret")
        client.ask("SELECT", 3)
        client.ask("CLIENT", "SETNAME", "worker")
        client.ask("SET", "watched", 1)
        client.ask("WATCH", "watched")
        listener.ask("SUBSCRIBE", "news")
        leader.kill()
        self.assertEqual(client.ask("ACL", "WHOAMI"), b"ada")
        self.assertIn(b"name=worker ", client.ask("CLIENT", "INFO"))
        self.assertEqual(client.ask("GET", "watched"), b"1")
        client.ask("SET", "watched", 1)
        client.ask("MULTI")
        client.ask("INCR", "watched")
        self.assertIsNone(client.ask("EXEC"))
        wait_for(lambda: client.ask("PUBSUB", "NUMSUB", "news")[1] == 1, "subscription at the next leader")
        client.ask("PUBLISH", "news", "again")
        self.assertTrue(listener.read().raw.endswith(b"again\r\n"))


if __name__ == "__main__":
    unittest.main()
