"""Without a leader, a pipeline is refused after one leaderless-wait, and not after one for each command."""

import select
import socket
import subprocess
import threading
import unittest

from cluster import Proxied, wait_for
from resp import Connection, command


class Leaderless(unittest.TestCase):
    def test_a_pipeline_of_many_socket_reads_is_refused(self):
        """With one wait per command, or per megabyte that the node reads ahead, it would take minutes."""
        with Proxied(3, ["--leaderless-wait", "2000"], short_timeout=True) as cluster:
            survivor = cluster.followers()[0]
            for node in cluster.nodes:
                if node is not survivor:
                    node.kill()
            with survivor.connect(timeout=30) as client, Connection(survivor.proxy_port, timeout=30) as proxied:
                proxied.send_raw(command("SET", "k", "v") * 100)
                wait_for(lambda: client.call("GET", "k").raw.startswith(b"-CLUSTERDOWN"), "loss of the leader", 60)
                pipeline = (command("SET", "k", "x" * 50_000) + command("GET", "k")) * 1000
                sender = threading.Thread(target=client.send_raw, args=(pipeline,), daemon=True)
                sender.start()
                replies = []
                wait_for(lambda: replies.append(client.read().raw[:12]) or len(replies) == 2000, "last reply", 30, 0)
                sender.join()
                wait_for(lambda: replies.append(proxied.read().raw[:12]) or len(replies) == 2100, "proxy reply", 30, 0)
            self.assertEqual(set(replies), {b"-CLUSTERDOWN"})

    def test_each_port_reads_little_ahead_without_a_leader(self):
        """It refuses what it has read at once, and redis-cli --pipe needs quadratic time for so many replies."""
        with Proxied(3, short_timeout=True) as cluster:
            survivor = cluster.wait_leader()
            for node in cluster.followers():
                node.kill()
            with Connection(survivor.proxy_port, timeout=60) as first:
                wait_for(lambda: first.call("GET", "k").raw.startswith(b"-CLUSTERDOWN"), "loss of the leader", 60)
            for port in (survivor.proxy_port, survivor.port):
                with Connection(port) as client:
                    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 64 << 10)
                    client.socket.setblocking(False)
                    requests, sent = command("SET", "k", "v") * 1000, 0
                    while not select.select([client.socket], [client.socket], [], 60)[0]:
                        sent += client.socket.send(requests[sent % len(requests):])
                    self.assertLess(sent, 24 << 20)  # 8 MiB, and the receive buffer that has grown meanwhile

    def test_redis_cli_pipe_finishes_and_a_connection_works_again_with_a_leader(self):
        pipeline = (command("SET", "k", "v") + command("GET", "k")) * 20_000
        with Proxied(3, short_timeout=True) as cluster:
            survivor = cluster.wait_leader()
            others = cluster.followers()
            with Connection(survivor.proxy_port, timeout=60) as proxied:
                for node in others:
                    node.kill()
                for port in (survivor.port, survivor.proxy_port):
                    result = subprocess.run(["redis-cli", "-p", str(port), "--pipe"], input=pipeline,
                                            capture_output=True, timeout=120)
                    self.assertIn(b"Last reply received from server.\nerrors: 40000, replies: 40000", result.stdout)
                self.assertTrue(proxied.call("SET", "k", "v").is_error)
                cluster.start()
                wait_for(lambda: not proxied.call("SET", "k", "v").is_error, "a write on the same connection")
