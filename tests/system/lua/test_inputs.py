"""What a script learns from outside the keyspace is true. REDRAFT_SEED seeds the subscriptions."""

import hashlib
import random
import unittest

from cluster import Cluster, RedisServer, StandaloneProxy, fresh_seed
from resp import command
from shards.sharded import Sharded, ask

READ = "return redis.pcall(unpack(ARGV))"
WRITE = "redis.call('INCR', KEYS[1]) " + READ
LIMITER = """local now = redis.call('TIME')
if redis.call('ZCARD', KEYS[1]) >= 100 then return 0 end
redis.call('ZADD', KEYS[1], now[1], now[1] .. '.' .. now[2])
return 1"""


def microseconds(reply):
    return int(reply[0]) * 1_000_000 + int(reply[1])


def replace_leader(cluster):
    cluster.wait_leader().kill()
    cluster.wait_leader()


class Inputs(unittest.TestCase):
    def start(self):
        self.cluster = self.enterContext(Cluster(short_timeout=True))
        self.proxy = self.enterContext(StandaloneProxy(self.cluster.nodes))
        return self.enterContext(self.proxy.connect())

    def test_each_script_gets_a_later_time(self):
        client = self.start()
        crowd = [self.enterContext(self.proxy.connect()) for _ in range(50)]
        for one in crowd:
            one.send_raw(command("EVAL", LIMITER, 1, "window") * 20)
        self.assertEqual(sum(one.read().plain() for one in crowd for _ in range(20)), 100)
        rng, times = random.Random(fresh_seed()), []
        for _ in range(2):
            scripts = rng.choices((READ, WRITE), k=300)
            client.send_raw(b"".join(command("EVAL", script, 1, "n", "TIME") for script in scripts))
            times += [microseconds(client.read().plain()) for _ in scripts]
            ask(self.cluster.wait_leader(), "SAVE")
            replace_leader(self.cluster)
            self.cluster.start()
        self.assertEqual(times, sorted(set(times)))
        first, second = client.ask("EVAL", "return {redis.call('TIME'), redis.call('TIME')}", 0)
        self.assertEqual(first, second)
        self.cluster.wait_equal()

    def compare_subscribers(self, proxies, between_rounds):
        """Gives the proxies and a Redis the same subscriptions, and compares what scripts learn of them."""
        rng = random.Random(fresh_seed())
        redis = self.enterContext(RedisServer())
        client, *subscribers = [[self.enterContext(server.connect()) for server in (rng.choice(proxies), redis)]
                                for _ in range(5)]
        for _ in range(3):
            for _ in range(60):
                kind, name = rng.choice(("", "P", "S")), rng.choice(("ab", "ac", "a*", "?b"))
                question = rng.choice((("PUBLISH", name, "m"), ("SPUBLISH", name, "m"), ("PUBSUB", "NUMPAT"),
                                       ("PUBSUB", "NUMSUB", name, "ab"), ("PUBSUB", "SHARDNUMSUB", name),
                                       ("PUBSUB", "CHANNELS", name), ("PUBSUB", "SHARDCHANNELS")))
                call = ("EVAL", rng.choice((READ, WRITE)), 1, name, *question)
                ours, theirs = (sorted(one.ask(*call)) if "CHANNELS" in question[1] else one.ask(*call)
                                for one in client)
                self.assertEqual(ours, theirs, call)
                change = (kind + rng.choice(("SUBSCRIBE", "UNSUBSCRIBE")), name)
                for subscriber in rng.choice(subscribers):
                    subscriber.send(*change)
                    while subscriber.read().plain()[0].endswith(b"message"):
                        pass
            between_rounds()

    def test_subscribers_are_counted_as_in_redis(self):
        self.start()
        second = self.enterContext(StandaloneProxy(self.cluster.nodes))

        def restart_follower():
            node = self.cluster.followers()[0]
            ask(node, "SAVE")
            node.kill()
            self.cluster.start()
        self.compare_subscribers([self.proxy, second], restart_follower)
        self.cluster.wait_equal()

    def test_subscribers_are_counted_on_every_shard(self):
        cluster = self.enterContext(Sharded(3, 1))
        self.compare_subscribers([self.enterContext(StandaloneProxy(cluster.nodes))], lambda: None)

    def test_a_subscriber_counts_right_after_a_failover_and_on_a_restored_node(self):
        client = self.start()
        subscriber = self.enterContext(self.proxy.connect())
        subscriber.ask("SUBSCRIBE", "events")
        self.cluster.wait_leader().kill()
        script = "return redis.call('INCRBY', 'heard', redis.call('PUBLISH', 'events', 'm'))"
        self.assertEqual(client.ask("EVAL", script, 0), 1)
        self.assertEqual(subscriber.read().plain(), [b"message", b"events", b"m"])
        self.cluster.start()
        self.cluster.wait_equal()
        follower = self.cluster.followers()[0]
        ask(follower, "SAVE")
        follower.kill()
        self.cluster.start()
        self.assertEqual(client.ask("EVAL", script, 0), 2)
        self.cluster.wait_equal()

    def test_a_part_on_another_shard_sees_what_its_rehearsal_saw(self):
        cluster = self.enterContext(Sharded(3, 1))
        client = self.enterContext(self.enterContext(StandaloneProxy(cluster.nodes)).connect())
        script = "redis.call('INCR', KEYS[1]) if redis.call('TIME')[2] % 14 < 7 then string.rep('x', 2e9) end"
        for _ in range(60):
            for words in ("MULTI",), ("INCR", "{a}n"), ("EVAL", script, 1, "{b}n"):
                client.ask(*words)
            client.call("EXEC")
        first, second = client.ask("MGET", "{a}n", "{b}n")
        self.assertEqual(first, second)
        self.assertLess(int(first), 60)

    def test_a_nodes_command_gives_its_usual_reply_or_an_error(self):
        client = self.start()
        self.assertEqual(client.ask("EVAL", WRITE, 1, "n", "CLUSTER", "KEYSLOT", "key"), 12539)
        for line in "ECHO x", "COMMAND COUNT", "PUBSUB NUMPAT":
            for script in READ, WRITE:
                self.assertEqual(client.ask("EVAL", script, 1, "n", *line.split()), client.ask(*line.split()))
        for line in "LASTSAVE", "INFO keyspace", "SLOWLOG GET 0", "SCRIPT HELP":
            self.assertEqual(client.ask("EVAL", READ, 0, *line.split()), client.ask(*line.split()))
            self.assertTrue(client.call("EVAL", WRITE, 1, "refused", *line.split()).is_error)
        self.assertEqual(client.ask("EXISTS", "refused"), 0)
        self.assertEqual(client.ask("EVAL", WRITE, 1, "n", "WAIT", 1, 0), 1)
        self.assertEqual(client.ask("WAIT", 2, 0), client.ask("EVAL", READ, 0, "WAIT", 2, 0))

    def test_every_form_keeps_its_script_through_a_failover(self):
        client, digests = self.start(), []
        forms = [(name, in_transaction, padding) for name in ("EVAL", "EVAL_RO", "EVALSHA", "EVALSHA_RO")
                 for in_transaction in (False, True) for padding in (0, 1_200_000)]
        for number, (name, in_transaction, padding) in enumerate(forms):
            body = f"return {number} --" + "x" * padding
            digests.append(hashlib.sha1(body.encode()).hexdigest())
            if "SHA" in name:
                ask(self.cluster.wait_leader(), "EVAL_RO", body, 0)  # only this node knows the script now
            call = (name, digests[-1] if "SHA" in name else body, 0)
            replies = [client.ask(*words) for words in ((["MULTI"], call, ["EXEC"]) if in_transaction else [call])]
            self.assertEqual(replies[-1], [number] if in_transaction else number)
        replace_leader(self.cluster)
        self.assertEqual([client.ask("EVALSHA_RO", digest, 0) for digest in digests], list(range(len(forms))))
