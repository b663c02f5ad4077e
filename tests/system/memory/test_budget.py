"""Large requests and replies share one budget, and cost memory only on their client's node."""

import contextlib
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor, wait

from cluster import THREADS, Cluster, StandaloneProxy, wait_for
from memory.machines import (ELEMENT, MB, all_at_once, fill, fill_list, lacks_memory, machine, needs_small_process,
                             peak, pipeline, skim, skim_pipeline, small_cluster, transaction)
from proxy.link_relay import LinkRelay
from resp import Closed, Connection, command
from sessions.failures import raft_info
from shards.routing import Movable
from shards.sharded import ask


@needs_small_process
class Replies(unittest.TestCase):
    def test_a_write_whose_reply_does_not_fit_changes_nothing(self):
        with small_cluster("--maxmemory", "256mb") as (cluster, client):
            keys = fill(client, lambda key: ("SET", key, b"x" * MB), 230, 10)
            gets = [("GET", keys[i % 230]) for i in range(400)]
            with cluster.connect(protocol=3) as direct:
                for connection in (client, direct):
                    for requests in ([*gets, ("INCR", "n")], [("INCR", "n"), ("DEL", keys[0]), *gets], gets):
                        self.assertTrue(lacks_memory(pipeline(connection, transaction(*requests))[-1]))
            self.assertEqual(client.ask("DBSIZE"), 230)
            cluster.wait_equal()

    def test_spop_does_not_remove_a_member_that_it_cannot_return(self):
        with small_cluster(sizes=[640]) as (_, client):
            client.ask("SADD", "k", b"e" * 150 * MB, *range(300))
            fill(client)
            popped = []
            for count in [(40,)] * 20 + [(7,)] * 20 + [()] * 300:
                if not lacks_memory(reply := client.call("SPOP", "k", *count)):
                    popped += reply.plain() if count else [reply.plain()]
            self.assertEqual(sorted(map(int, popped)), list(range(300)))
            self.assertEqual(client.ask("SCARD", "k"), 1)

    def test_only_the_leader_builds_a_large_reply(self):
        with small_cluster("--maxmemory", "256mb") as (cluster, client):
            fill_list(client, "q", 200)
            elements, deleted = pipeline(client, transaction(("LRANGE", "q", 0, -1), ("DEL", "q")))[-1].value
            self.assertEqual((len(elements.value), deleted.plain()), (20_000, 1))
            cluster.wait_equal()
            self.assertLess(max(map(peak, cluster.followers())), 330 * MB)

    def test_the_reply_of_a_script_across_shards_is_not_copied(self):
        with Movable(2, 1, environments=[machine(256)] * 2) as cluster, cluster.nodes[0].connect() as client:
            here, there = cluster.new_key(0), cluster.new_key(1)
            fill_list(client, here, 4)
            script = ("EVAL", "redis.call('incr', KEYS[2]) return redis.call('lrange', KEYS[1], 0, -1)", 2, here, there)
            self.assertEqual(len(pipeline(client, transaction(*[script] * 35))[-1].value), 35)
            self.assertTrue(lacks_memory(pipeline(client, transaction(*[script] * 100))[-1]))
            self.assertEqual(ask(cluster.nodes[1], "GET", there), b"35")


@needs_small_process
class Clients(unittest.TestCase):
    def test_prompt_clients_take_turns(self):
        read = ("LRANGE", "list", 0, -1)
        with small_cluster("--maxmemory", "256mb") as (cluster, client):
            fill_list(client, "list", 10)
            fill_list(client, "rest", 194)
            for port in (cluster.proxy.port, cluster.wait_leader().port, cluster.followers()[0].proxy_port):
                for requests in ([read], transaction(("INCR", "n"), read)):
                    sizes = all_at_once(port, 50, requests)
                    self.assertEqual([size for size in sizes if not isinstance(size, int) or size < 10_000_000], [])
            self.assertEqual(client.ask("GET", "n"), b"150")

    def test_large_requests_take_turns(self):
        with small_cluster(sizes=[256]) as (cluster, client):
            fill_list(client, "rest", 80)
            for port in (cluster.proxy.port, cluster.nodes[0].port):
                self.assertEqual(set(all_at_once(port, 50, [("SET", "k", b"x" * 8 * MB)])), {5})
                self.assertEqual(set(all_at_once(port, 50, transaction(*[("SET", "k", b"x" * 10_000)] * 500))), {2506})

    def test_large_writes_and_reads_do_not_wait_for_each_other_forever(self):
        with small_cluster(sizes=[256]) as (cluster, client), ThreadPoolExecutor() as pool:
            fill_list(client, "list", 8)
            fill_list(client, "rest", 45)
            for _ in range(5):
                reads = pool.submit(all_at_once, cluster.proxy.port, 60, [("LRANGE", "list", 0, -1)])
                for reply in all_at_once(cluster.proxy.port, 4, [("SADD", "set", b"e" * 30 * MB)]):
                    self.assertTrue(reply == len(":1\r\n") or reply.startswith(b"OOM "), reply)
                self.assertEqual([size for size in reads.result() if not isinstance(size, int)], [])
                client.ask("DEL", "set")

    def test_a_large_write_does_not_wait_forever_for_a_part_of_the_budget(self):
        with small_cluster(sizes=[512]) as (cluster, client), cluster.connect() as holder:
            fill_list(client, "list", 160)
            holder.ask("CLIENT", "NO-EVICT", "ON")
            holder.send("LRANGE", "list", 0, -1)
            holder.file.readline()
            self.assertRegex(all_at_once(cluster.proxy.port, 1, [("SADD", "set", b"e" * 85 * MB)])[0], b"^OOM ")
            self.assertEqual(client.ask("SET", "k", "v"), b"OK")

    def test_stalled_clients_are_closed_for_the_others(self):
        name = b"n" * MB
        hoards = [lambda i: [("LRANGE", "list", 0, -1)], lambda i: [("MULTI",), *[("GET", name)] * 10],
                  lambda i: [("WATCH", b"%d %d" % (i, j) + name) for j in range(5)], lambda i: [("SUBSCRIBE", "news")]]
        with small_cluster(sizes=[256]) as (cluster, client):
            fill_list(client, "list", 20)
            fill(client)
            for hoard in hoards:
                with contextlib.ExitStack() as stack:
                    for i in range(10):
                        stalled = stack.enter_context(Connection(cluster.nodes[0].port, timeout=0.1))
                        with contextlib.suppress(OSError, Closed):
                            stalled.send_raw(b"".join(command(*words) for words in hoard(i)))
                    for _ in range(25):
                        client.ask("PUBLISH", "news", name)
                    self.assertEqual(len(client.ask("LRANGE", "list", 0, -1)), 2000)
            self.assertGreater(int(client.info("stats")["evicted_clients"]), 0)

    def test_a_stalled_client_does_not_keep_the_memory_of_the_data(self):
        with small_cluster(sizes=[512]) as (cluster, client), cluster.connect() as stalled:
            fill_list(client, "list", 170)
            stalled.send_raw(command("LRANGE", "list", 0, -1))
            wait_for(lambda: peak(cluster.nodes[0]) > 340 * MB, "reply")
            self.assertEqual(len(fill(client, count=15_000)), 15_000)

    def test_the_node_sees_the_progress_of_a_client_behind_a_proxy(self):
        """The proxy takes the first 64 MB at once. If it then paused, the node would close the client as stalled."""
        with small_cluster(sizes=[512]) as (cluster, client), cluster.connect() as observer:
            fill_list(client, "list", 120)
            client.send("LRANGE", "list", 0, -1)
            client.file.read(48 * MB)
            wait_for(lambda: int(observer.info("stats")["total_net_output_bytes"]) > 80 * MB, "progress at the node")

    def test_a_long_reply_arrives_whole_while_another_waits(self):
        with small_cluster(sizes=[512]) as (cluster, client), cluster.connect() as slow, cluster.connect() as other:
            fill_list(client, "list", 170)
            self.read_list_slowly(slow, 17_000, lambda: other.send("LRANGE", "list", 0, -1))
            self.assertEqual(skim(other).error, b"")

    def test_prompt_clients_that_share_a_slow_network_are_not_closed(self):
        cluster = Cluster(1, ("--election-timeout", "5000"))
        cluster.nodes[0].environment = machine(512)
        with LinkRelay(cluster.nodes[0]) as relay, cluster, StandaloneProxy([relay.port]) as proxy, \
                cluster.connect() as client:
            fill_list(client, "list", 40)
            relay.slow_down(2 * MB, seconds=8)
            sizes = all_at_once(proxy.port, 12, [("LRANGE", "list", 0, -1)])
            self.assertEqual([size for size in sizes if not isinstance(size, int) or size < 40_000_000], [])
            self.assertLessEqual(relay.slow_bytes, 0)

    def test_a_client_that_reads_slowly_is_closed_for_the_others(self):
        with small_cluster(sizes=[512]) as (cluster, client), cluster.connect() as slow, cluster.connect() as other, \
                ThreadPoolExecutor() as pool:
            fill_list(client, "list", 170)
            slow.send("LRANGE", "list", 0, -1)
            slow.file.readline()
            reply = pool.submit(skim_pipeline, other, [("LRANGE", "list", 0, -1)])
            with contextlib.suppress(OSError):
                while not wait([reply], timeout=0.1).done:
                    slow.file.read(50_000)
            self.assertEqual(reply.result().error, b"")
            self.assertEqual(client.info("stats")["evicted_clients"], "1")

    def test_a_long_command_neither_closes_a_reader_nor_fails_a_waiter(self):
        def wait_and_block():
            other.send("LRANGE", "list", 0, -1)
            wait_for(lambda: raft_info(cluster.nodes[0])["raft_clients_waiting_for_memory"] == "1", "waiting client")
            with cluster.nodes[0].connect() as blocker:
                self.assertIn(pipeline(blocker, requests)[-1].plain(), ([None] * 3, b"OK"))
        long_read = transaction(*[("EVAL_RO", "for i = 1, 2e8 do end", 0)] * 3)
        with small_cluster(sizes=[512]) as (cluster, client), cluster.connect() as slow, cluster.connect() as other:
            fill_list(client, "list", 170)
            for requests in (long_read, [("DEBUG", "SLEEP", 6)]):
                self.read_list_slowly(slow, 17_000, wait_and_block)
                self.assertEqual(skim(other).error, b"")

    def test_a_reply_that_fills_the_budget_arrives_whole_beside_many_pipelines(self):
        with small_cluster(sizes=[512]) as (cluster, client), cluster.connect() as slow, ThreadPoolExecutor() as pool:
            fill_list(client, "list", 210)
            client.ask("SET", "value", ELEMENT * 3)
            load = ["redis-benchmark", "-p", str(cluster.proxy.port), *"-c 600 -P 8 -n 60000 GET value".split()]
            others = self.read_list_slowly(slow, 21_000, lambda: pool.submit(subprocess.check_output, load, timeout=99))
            self.assertIn(b"requests completed", others.result())

    def test_the_sent_part_of_a_reply_is_freed(self):
        for options in ((), THREADS):
            with small_cluster(*options, sizes=[512]) as (cluster, client), cluster.connect() as direct:
                fill_list(client, "list", 200)
                for reader in (client, direct):
                    reader.send("LRANGE", "list", 0, -1)
                    reader.file.readline()
                    self.assertTrue(all(reader.read().value == ELEMENT for _ in range(10_000)))
                    wait_for(lambda: cluster.nodes[0].rss() < 370 * MB, "release of the sent half")
                    self.assertTrue(all(reader.read().value == ELEMENT for _ in range(10_000)))

    def read_list_slowly(self, client, length, meanwhile):
        """Reads as over a network that carries 4 MB in each of the first five seconds. Returns `meanwhile()`."""
        client.send("LRANGE", "list", 0, -1)
        self.assertEqual(client.file.readline(), b"*%d\r\n" % length)
        result, began = meanwhile(), time.monotonic()
        for number in range(length):
            if number < 2000:
                time.sleep(max(0, began + number / 400 - time.monotonic()))
            self.assertEqual(client.read().value, ELEMENT)
        return result

    def test_a_write_does_not_wait_forever_for_clients_that_are_never_closed(self):
        with small_cluster(sizes=[256]) as (cluster, _), cluster.connect() as client, contextlib.ExitStack() as holders:
            client.ask("DEL", *fill(client)[:3000])
            for _ in range(900):
                holder = holders.enter_context(cluster.nodes[0].connect())
                holder.ask("CLIENT", "NO-EVICT", "ON")
                for number in range(10):
                    holder.ask("WATCH", b"%d" % number + b"k" * 20_000)
                if (reply := client.call("SET", "k", "x" * 10_000)).is_error:
                    break
                client.ask("DEL", "k")
            self.assertRegex(reply.raw, b"^-OOM .*free memory")
            holders.close()
            wait_for(lambda: not client.call("SET", "k", "x" * 10_000).is_error, "accepted write")
