"""Thousands of clients that each hold little memory share the budget too."""

import contextlib
import os
import resource
import socket
import subprocess
import unittest
from pathlib import Path

from cluster import wait_for
from memory.machines import ELEMENT, MB, fill, lacks_memory, needs_small_process, peak_data, pipeline, small_cluster
from resp import Connection, command
from sessions.failures import raft_info


def names(client, count):
    return [b"%d %d " % (client, number) + ELEMENT for number in range(count)]


@needs_small_process
class ManyClients(unittest.TestCase):
    def setUp(self):
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        if hard < 10_000:
            self.skipTest("too few file descriptors")
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.cluster, _ = self.enterContext(small_cluster(sizes=[256]))
        self.node, = self.cluster.nodes
        self.client = self.enterContext(self.node.connect())
        self.client.ask("SET", "value", ELEMENT)
        self.client.ask("DEL", *fill(self.client)[:500])

    def port(self):
        return self.node.port

    def stall(self, count, requests, cut=None):
        """Opens connections that send the requests and never read. Small segments keep the kernel's buffers small."""
        for number in range(count):
            stalled = self.enterContext(socket.socket())
            stalled.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            stalled.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
            stalled.settimeout(30)
            stalled.connect(("127.0.0.1", self.port()))
            with contextlib.suppress(ConnectionError):
                stalled.sendall(b"".join(command(*words) for words in requests(number))[:cut])
        self.assertEqual(self.client.ask("GET", "value"), ELEMENT)
        reply = self.client.call("SET", "other", ELEMENT)
        self.assertTrue(lacks_memory(reply) or not reply.is_error, reply)
        with self.node.connect() as last:
            wait_for(lambda: raft_info(self.node)["raft_clients_waiting_for_memory"] == "0", "end of the input")
            self.assertEqual(last.ask("GET", "value"), ELEMENT)

    def test_unread_replies(self):
        self.stall(3000, lambda _: [("GET", "value")] * 600)

    def test_prompt_pipelines_are_all_answered(self):
        subprocess.run(["redis-benchmark", "-p", str(self.port()), *"-c 200 -P 200 -n 80000 GET value".split()],
                       check=True, capture_output=True, timeout=120)
        self.assertEqual(self.client.info("stats")["evicted_clients"], "0")

    def test_incomplete_requests(self):
        self.stall(8000, lambda _: [("ECHO", ELEMENT * 3)], cut=-10)

    def test_open_transactions(self):
        self.stall(5000, lambda _: [("MULTI",), *[("GET", ELEMENT)] * 3])

    def test_watched_keys(self):
        self.stall(3000, lambda client: [("WATCH", *names(client, 3))])

    def test_channels(self):
        self.stall(3000, lambda client: [("SUBSCRIBE", *names(client, 3))])

    def test_blocked_commands(self):
        self.stall(3000, lambda client: [("BLPOP", *names(client, 3), 0)])

    def test_names(self):
        self.stall(3000, lambda _: [("CLIENT", "SETNAME", ELEMENT * 3), ("CLIENT", "SETINFO", "LIB-NAME", ELEMENT * 3)])

    def test_tracked_prefixes(self):
        self.stall(3000, lambda client: [("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", p) for p in names(client, 6)])

    def test_one_message_for_all(self):
        self.stall(4000, lambda _: [("SUBSCRIBE", "news")])
        for _ in range(5):
            self.client.ask("PUBLISH", "news", ELEMENT * 5)
        self.assertLess(peak_data(self.node), 248 * MB, "the node was nearly killed")

    def test_tracked_keys_are_invalidated_early(self):
        self.client.ask("CLIENT", "TRACKING", "ON")
        for batch in range(200):
            pipeline(self.client, [("GET", name) for name in names(batch, 100)])
        self.assertIn(int(self.client.info("stats")["tracking_total_keys"]), range(500, 5000))

    def test_idle_clients_lose_only_their_buffers(self):
        for _ in range(5000):
            self.enterContext(Connection(self.port())).ask("ECHO", ELEMENT * 3)
        self.assertEqual(self.client.info("stats")["evicted_clients"], "0")


class AtProxyPort(ManyClients):
    def port(self):
        return self.node.proxy_port

    def test_names_while_the_proxy_thread_lacks_a_cpu(self):
        """The thread then reads many clients in one event loop iteration."""
        thread, = (task for task in Path(f"/proc/{self.node.pid}/task").iterdir()
                   if (task / "comm").read_text() == "proxy\n")
        os.setpriority(os.PRIO_PROCESS, int(thread.name), 10)
        self.test_names()


class AtStandaloneProxy(ManyClients):
    def port(self):
        return self.cluster.proxy.port
