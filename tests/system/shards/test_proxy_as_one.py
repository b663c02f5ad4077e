"""The proxy port of several shards answers as one Redis would, or refuses the command."""

import hashlib
import itertools
import json
import random
import unittest

from cluster import wait_for
from resp import Connection, command
from shards.routing import Movable, new_id, pipeline, plain, transaction
from shards.sharded import ask, call

OPTIONS = ("--appendfsync", "no")
FOR_ALL_KEYS = (("KEYS", "*"), ("SCAN", "0"), ("DBSIZE",), ("RANDOMKEY",), ("FLUSHDB",), ("FLUSHALL",),
                ("SWAPDB", "0", "1"))
EMPTY_QUEUE = """local count = 0
    for id in function() return redis.call('lpop', KEYS[1]) or nil end do
        count = count + redis.call('del', 'job:' .. id)
    end
    return count"""


def setting(node, name):
    return ask(node, "CONFIG", "GET", name)[1].decode()


def listed_clients(connection, *words):
    lines = connection.ask("CLIENT", "LIST", *words).decode().removeprefix("txt:").splitlines()
    return [dict(field.split("=", 1) for field in line.split()) for line in lines]


class ProxyClients(unittest.TestCase):
    def connect(self, position=1, protocol=2):
        return self.enterContext(Connection(self.cluster.nodes[position].proxy_port, protocol=protocol, timeout=20))

    def assert_error(self, reply, text):
        self.assertTrue(reply.is_error and text in reply.value, reply)


class ThreeShards(ProxyClients):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Movable(3, 1, OPTIONS, proxy=True))

    def setUp(self):
        self.keys = [self.cluster.new_key(position) for position in range(3)]

    def on_all_shards(self, position=1, name="idle"):
        """Returns a client that has a connection to every shard."""
        client = self.connect(position)
        client.ask("CLIENT", "SETNAME", name)
        for key in self.keys:
            client.ask("GET", key)
        return client

    def test_replies_of_any_depth_in_a_batch_and_with_an_id(self):
        client = self.connect()
        for depth in 33, 128:
            document = "[" * depth + "1" + "]" * depth
            client.ask("JSON.SET", self.keys[2], "$", document)
            commands = [("INCR", f"deep:{depth}:{number}") for number in range(20)] + [("JSON.RESP", self.keys[2])]
            expected = [1] * 20 + [ask(self.cluster.nodes[2], "JSON.RESP", self.keys[2])]
            self.assertEqual([plain(reply) for reply in pipeline(client, commands)], expected)
            once = [("CLIENT", "ONCE", new_id()), *transaction(("INCR", self.keys[0]), ("JSON.GET", self.keys[2]),
                                                               ("JSON.RESP", self.keys[2]))]
            first = plain(pipeline(client, once)[-1])
            self.assertEqual((json.loads(first[1]), first[2]), (json.loads(document), expected[-1]))
            self.assertEqual(plain(pipeline(client, once)[-1]), first)

    def test_shard_channels_connect_the_proxy_port_and_the_main_ports(self):
        publisher = self.connect(2)
        for owner, channel in zip(self.cluster.nodes, self.keys):
            subscribers = [self.connect(), self.enterContext(owner.connect(timeout=20))]
            bystander = self.enterContext(owner.connect(timeout=20))
            bystander.ask("PSUBSCRIBE", b"*" + channel)
            for subscriber in subscribers:
                subscriber.ask("SSUBSCRIBE", channel)
            script = "return redis.call('SPUBLISH', KEYS[1], 'script')"
            for text, publish in (
                    (b"proxy", lambda: publisher.ask("SPUBLISH", channel, "proxy")),
                    (b"main", lambda: ask(owner, "SPUBLISH", channel, "main")),
                    (b"queued", lambda: pipeline(publisher, transaction(("INCR", self.keys[1]),
                                                                        ("SPUBLISH", channel, "queued")))),
                    (b"script", lambda: publisher.ask("EVAL", script, 1, channel))):
                publish()
                for subscriber in subscribers:
                    self.assertEqual(subscriber.read().plain(), [b"smessage", channel, text])
            disguised = b"\1redraft-channel:s" + channel
            publisher.ask("PUBLISH", disguised, "plain")
            self.assertEqual(bystander.read().plain(), [b"pmessage", b"*" + channel, disguised, b"plain"])
            bystander.ask("PUNSUBSCRIBE")

    def test_subscribers_count_wherever_a_transaction_runs(self):
        client = self.connect()
        for key in self.keys:
            subscriber = self.connect(2)
            pipeline(subscriber, transaction(("INCR", key), ("SUBSCRIBE", key)))
            self.assertEqual(client.ask("PUBSUB", "NUMSUB", key), [key, 1])
            for other in self.keys:
                replies = pipeline(client, transaction(("SET", other, 1), ("PUBLISH", key, other)))
                self.assertEqual((plain(replies[-1])[1], subscriber.read().plain()), (1, [b"message", key, other]))
            self.assertEqual(subscriber.ask("UNSUBSCRIBE"), [b"unsubscribe", key, 0])
            self.assertEqual(subscriber.ask("GET", key), b"1")

    def test_a_script_for_all_keys_is_refused_before_it_writes(self):
        client = self.connect()
        client.ask("MSET", *itertools.chain(*((key, 0) for key in self.keys)))
        for key, words in zip(itertools.cycle(self.keys), FOR_ALL_KEYS):
            write, literal = "redis.call('INCR', KEYS[1]) ", ", ".join(f"'{word}'" for word in words)
            client.ask("FUNCTION", "LOAD", "REPLACE", f"""#!lua name=library
                redis.register_function('all', function(KEYS) {write} redis.call({literal}) end)
                redis.register_function('harmless', function(KEYS) return redis.call('INCRBY', KEYS[1], 0) end)""")
            requests = [("EVAL", f"{write} redis.call({literal})", 1, key),
                        ("EVAL", f"{write} redis.pcall(unpack(ARGV))", 2, key, self.keys[0], *words),
                        ("EVALSHA", client.ask("SCRIPT", "LOAD", f"return redis.call({literal})"), 0),
                        ("FCALL", "all", 1, key)]
            for request in requests:
                self.assert_error(client.call(*request), b"CROSSSLOT")
                self.assert_error(pipeline(client, transaction(("INCR", key), request))[-1], b"EXECABORT")
            self.assertEqual(client.ask("FCALL", "harmless", 1, key), 0)
        self.assertEqual(client.ask("MGET", *self.keys), [b"0"] * 3)

    def test_a_logged_script_cannot_hide_a_command_for_all_keys(self):
        client, script = self.connect(), "redis.call('INCR', KEYS[1]) return redis.call(('EZISBD'):reverse())"
        for key in self.keys:
            for prefix in [], [("CLIENT", "ONCE", new_id())]:
                self.assert_error(pipeline(client, [*prefix, ("EVAL", script, 1, key)])[-1], b"CROSSSLOT")
            reply = pipeline(client, transaction(("INCR", key), ("EVAL", script, 1, key)))[-1]
            self.assert_error(reply, b"CROSSSLOT")
        self.assertEqual(client.ask("EXISTS", *self.keys), 0)

    def test_a_script_that_eval_has_brought_exists_on_all_shards(self):
        script = f"return redis.call('INCR', KEYS[1]) -- {self.keys}"
        digest = hashlib.sha1(script.encode()).hexdigest()
        self.connect(0).ask("EVAL", script, 1, self.keys[0])
        self.assertEqual(self.connect(1).ask("SCRIPT", "EXISTS", digest, "0" * 40, digest), [1, 0, 1])
        self.assertEqual([self.connect(2).ask("EVALSHA", digest, 1, key) for key in self.keys], [2, 1, 1])

    def test_scripts_that_stay_on_their_shard_still_run(self):
        client = self.connect()
        for node, key in zip(self.cluster.nodes, self.keys):
            tagged = b"{%s}:1" % key
            script = "redis.call('SET', KEYS[1], 'keys') if ARGV[1] then return redis.call('KEYS', ARGV[1]) end"
            self.assertIsNone(client.ask("EVAL", script, 1, tagged))
            self.assertEqual(client.ask("EVAL", script, 1, tagged, b"{%s}:*" % key), [tagged])
            self.assertIn(tagged, ask(node, "EVAL", script, 1, tagged, "*"))

    def test_a_script_deletes_the_keys_that_a_list_names(self):
        client, choices = self.connect(), random.Random(5)
        for queue in self.keys:
            ids = choices.sample(range(100), 40)
            present = choices.sample(range(100), 60)
            commands = [("MSET", *itertools.chain(*((f"job:{one}", 1) for one in present))), ("RPUSH", queue, *ids),
                        ("EVAL", EMPTY_QUEUE, 1, queue), ("KEYS", "job:*"), ("EXISTS", queue)]
            *_, deleted, left, exists = map(plain, pipeline(client, commands))
            self.assertEqual((deleted, exists), (len({*ids} & {*present}), 0))
            self.assertEqual({*left}, {b"job:%d" % one for one in {*present} - {*ids}})
            client.ask("DEL", *left)
        client.ask("RPUSH", queue, 1, 2, 3, "x" * (3 << 20))
        self.assert_error(client.call("EVAL", EMPTY_QUEUE, 1, queue), b"CROSSSLOT")
        self.assertEqual((client.ask("LLEN", queue), client.ask("DEL", queue)), (4, 1))

    def test_a_client_that_pipelines_after_a_pop_takes_nothing_once_it_has_gone(self):
        producer, kept = self.connect(), 0
        for _ in range(10):
            queue, client = self.cluster.new_key(1), self.connect()
            client.send_raw(command("BLPOP", queue, 0) + command("GET", queue))
            client.close()
            for _ in range(20):
                producer.ask("LLEN", queue)
            producer.ask("RPUSH", queue, "job")
            kept += producer.ask("LLEN", queue)
            producer.ask("DEL", queue)
        self.assertGreaterEqual(kept, 5)  # as in Redis, a push can overtake the disconnect

    def test_info_has_the_totals(self):
        client = self.on_all_shards()
        client.ask("CONFIG", "RESETSTAT")
        for position, key in enumerate(self.keys):
            client.ask("SET", key, "x" * 1_000_000)
            self.addCleanup(client.ask, "DEL", key)
            client.ask("STRLEN", key)
            self.connect(position).send("BLPOP", b"{%s}" % key, 0)
        self.connect().send("BLPOP", *(b"{%s}" % key for key in self.keys), 0)
        wait_for(lambda: client.info("clients")["blocked_clients"] == "4", "four blocked clients")
        info = client.info("all")
        self.assertGreater(int(info["used_memory"]), 3_000_000)
        self.assertEqual(info["used_memory_human"], f"{int(info['used_memory']) / 2 ** 20:.2f}M")
        self.assertEqual((info["keyspace_hits"], info["cmdstat_strlen"].split(",")[0]), ("3", "calls=3"))
        self.assertLessEqual(self.enterContext(self.cluster.nodes[1].connect()).info("memory").keys(), info.keys())
        self.assertIn("512K=3", client.info("keysizes")["db0_distrib_strings_sizes"])
        wait_for(lambda: int(client.info()["connected_clients"]) == len(listed_clients(client)), "equal counts")

    def test_each_client_is_listed_and_killed_once(self):
        admin, subscriber = self.connect(2, protocol=3), self.on_all_shards(1, "subscriber")
        subscriber.ask("SUBSCRIBE", "channel")
        for position in range(3):
            self.on_all_shards(position, "plain")
        self.connect(0).ask("CLIENT", "SETNAME", "plain")

        def names(*words):
            found = (one["name"] for one in listed_clients(admin, *words))
            return sorted(name for name in found if name in ("plain", "subscriber"))
        self.assertEqual((names(), names("TYPE", "pubsub")), (["plain"] * 4 + ["subscriber"], ["subscriber"]))
        self.assertEqual(names("TYPE", "normal"), ["plain"] * 4)
        self.assertEqual(admin.ask("CLIENT", "KILL", "NAME", "plain"), 4)
        admin.ask("CLIENT", "KILL", "TYPE", "normal")
        admin.ask("PUBLISH", "channel", "alive")
        self.assertEqual(subscriber.read().plain()[-1], b"alive")

    def test_a_user_who_may_not_list_clients_kills_only_named_ones(self):
        admin, victim = self.connect(), self.on_all_shards()
        admin.ask("ACL", "SETUSER", "killer", "on", "nopass", "+client|kill")
        self.addCleanup(self.connect().ask, "ACL", "LOG", "RESET")
        admin.ask("AUTH", "killer", "any")
        self.assert_error(admin.call("CLIENT", "KILL", "TYPE", "normal"), b"NOPERM")
        self.assertEqual(admin.ask("CLIENT", "KILL", "ID", victim.ask("CLIENT", "ID")), 1)

    def test_logs_have_the_entries_of_all_shards(self):
        client, guest = self.connect(), self.connect(2)
        client.ask("ACL", "SETUSER", "guest", "on", "nopass", "+get")
        guest.ask("AUTH", "guest", "any")
        client.ask("CONFIG", "SET", "slowlog-log-slower-than", 0)
        self.addCleanup(client.ask, "CONFIG", "SET", "slowlog-log-slower-than", 10000)
        client.ask("SLOWLOG", "RESET")
        for key in self.keys:
            client.ask("TTL", key)
            self.assert_error(guest.call("GET", key), b"NOPERM")
        entries = client.ask("SLOWLOG", "GET", -1)
        self.assertEqual({entry[3][1] for entry in entries if entry[3][0] == b"TTL"}, {*self.keys})
        self.assertGreaterEqual(client.ask("SLOWLOG", "LEN"), len(entries))
        self.assertEqual(len(client.ask("SLOWLOG", "GET", 2)), 2)
        self.assertEqual({entry[7] for entry in client.ask("ACL", "LOG")}, {*self.keys})
        client.ask("ACL", "LOG", "RESET")
        self.assertEqual([ask(node, "ACL", "LOG") for node in self.cluster.nodes], [[]] * 3)
        self.assertEqual(client.ask("LATENCY", "LATEST"), [])

    def test_memory_stats_has_the_sums(self):
        for protocol in 2, 3:
            client = self.connect(protocol=protocol)
            client.ask("MSET", *(word for key in self.keys for word in (key, bytes(1 << 20))))
            words = [item.value for item in client.call("MEMORY", "STATS").value]
            stats = dict(zip(words[::2], words[1::2]))
            self.assertEqual(int(stats[b"keys.count"]), client.ask("DBSIZE"))
            self.assertGreater(int(stats[b"dataset.bytes"]), 3 << 20)
            self.assertLessEqual(float(stats[b"dataset.percentage"]), 100)
            client.ask("DEL", *self.keys)

    def test_what_would_see_one_shard_is_refused(self):
        client = self.connect()
        for words in ("MEMORY", "DOCTOR"), ("DEBUG", "DIGEST"), ("DEBUG", "POPULATE", 9), ("LATENCY", "HISTOGRAM"):
            self.assert_error(client.call(*words), b"several shards")
        for words in ("CLIENT", "KILL", "ID", 1), ("CLIENT", "PAUSE", 1), ("SLOWLOG", "LEN"), ("PUBSUB", "NUMPAT"):
            self.assert_error(pipeline(client, transaction(("INCR", self.keys[2]), words))[-1], b"EXECABORT")
        self.assert_error(pipeline(client, transaction(("CLIENT", "REPLY", "OFF")))[-1], b"EXECABORT")
        for key in self.keys:
            self.assertEqual(client.ask("INCR", key), 1)
            self.assertIn(b"encoding:int", client.ask("DEBUG", "OBJECT", key))

    def test_config_set_holds_on_all_nodes_or_is_refused(self):
        client = self.connect()
        for name, value in ("maxclients", 99), ("leader-priority", 3), ("masterauth", "secret"), ("port", 0):
            self.assert_error(client.call("CONFIG", "SET", "hz", 11, name, value), b"each node")
        self.assertEqual({setting(node, "hz") for node in self.cluster.nodes}, {"10"})
        words = client.ask("CONFIG", "GET", "*")
        for name, value in random.Random(1).sample(sorted(zip(words[::2], words[1::2])), 40):
            if not client.call("CONFIG", "SET", name, value).is_error and name not in (b"port", b"proxy-port"):
                self.assertEqual({setting(node, name) for node in self.cluster.nodes}, {value.decode()}, name)
        for _ in range(2):
            client.ask("CONFIG", "SET", "hz", 12, "maxmemory-samples", 7, "set-max-intset-entries", 500)
            self.assertEqual({setting(node, "hz") for node in self.cluster.nodes}, {"12"})
            ask(self.cluster.nodes[2], "CONFIG", "SET", "hz", 13)


class Changes(ProxyClients):
    def test_a_transaction_of_one_group_reads_the_setting_that_it_has_changed(self):
        self.cluster = self.enterContext(Movable(0, 1, OPTIONS, proxy=True))
        self.cluster.start_group()
        commands = transaction(("CONFIG", "SET", "timeout", 900), ("CONFIG", "GET", "timeout"))
        self.assertEqual(plain(pipeline(self.connect(0), commands)[-1]), [b"OK", [b"timeout", b"900"]])

    def test_a_setting_outlasts_joins_restarts_and_failovers(self):
        self.cluster = cluster = self.enterContext(Movable(1, 1, OPTIONS, proxy=True))
        self.connect(0).ask("CONFIG", "SET", "notify-keyspace-events", "E$")
        group = cluster.add_shard(2)
        self.connect(0).ask("CONFIG", "SET", "timeout", 900)
        key = cluster.new_key(0)
        cluster.move(key, 1)
        ask(cluster.leader(group), "DEBUG", "RELOAD")
        for node in cluster.nodes[0], cluster.leader(group):
            node.stop()
            node.start()
            node.wait_ready()
        for node in cluster.nodes:
            wait_for(lambda: call(node, "CONFIG", "GET", "timeout")[1] == b"900", "the setting")
            self.assertEqual(setting(node, "notify-keyspace-events"), "$E")
        cluster.leaders()
        client, subscriber = self.connect(0), self.connect(0)
        client.ask("GET", key)
        subscriber.ask("SUBSCRIBE", "__keyevent@0__:set")
        client.ask("SET", key, 1)
        self.assertEqual(subscriber.read().plain()[-1], key)

        for node in group:
            node.kill()
        info = client.info()
        self.assertEqual(("redis_version" in info, "used_memory" in info), (True, False))


class NewShards(unittest.TestCase):
    def test_a_new_subscriber_gets_the_events_of_shards_that_have_just_joined(self):
        for _ in range(8):
            with Movable(3, 1, OPTIONS, proxy=True) as cluster, Connection(cluster.nodes[2].proxy_port) as subscriber:
                subscriber.ask("PSUBSCRIBE", "__keyevent@*")
                self.assertEqual([ask(node, "PUBSUB", "NUMPAT") for node in cluster.nodes], [1, 1, 1])
