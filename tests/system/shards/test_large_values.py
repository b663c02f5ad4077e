"""Large values move in parts while clients change them."""

import random
import unittest

from cluster import wait_for
from shards.routing import Movable, RoutingClient, jobs_of, slot_of
from shards.sharded import ask

COUNT = 3000
FILL = """
for i = 1, tonumber(ARGV[1]) do
  local text = i .. string.rep('x', 80)
  redis.call('RPUSH', KEYS[1], text)
  redis.call('HSET', KEYS[2], i, text)
  redis.call('SADD', KEYS[3], text)
  redis.call('ZADD', KEYS[4], i, text)
  redis.call('APPEND', KEYS[5], text)
  redis.call('XADD', KEYS[6], i .. '-1', 'field', text)
  redis.call('HSET', KEYS[7], i, text)
  if i % 2 == 0 then redis.call('HEXPIRE', KEYS[7], 1000, 'FIELDS', 1, i) end
  redis.call('ARSET', KEYS[8], i * 3, text)
  if i == 1 then redis.call('JSON.SET', KEYS[9], '$', '[]') end
  redis.call('JSON.ARRAPPEND', KEYS[9], '$', '"' .. text .. '"')
end
redis.call('BF.RESERVE', KEYS[10], 0.000000001, 30000)
for i = 1, 29990 do redis.call('BF.ADD', KEYS[10], i) end
redis.call('XGROUP', 'CREATE', KEYS[6], 'group', 0)
redis.call('XGROUP', 'CREATE', KEYS[6], 'slow', 0)
redis.call('XREADGROUP', 'GROUP', 'slow', 'owner', 'STREAMS', KEYS[6], '>')
redis.call('XIDMPRECORD', KEYS[6], 'producer', 'message', ARGV[1] .. '-1')
redis.call('EXPIRE', KEYS[1], 1000)
"""
PENDING = "local found = redis.pcall('XPENDING', KEYS[1], 'brief') return found.err and 0 or found"
TYPES = ("list", "hash", "set", "zset", "string", "stream", "expiring", "array", "json", "bloom")


def changes(rng, step):
    """Returns commands that change each type in all the ways that a copy has to follow."""
    number, other = rng.randint(1, COUNT), rng.randint(1, COUNT)
    text = f"{number}{'x' * 80}"
    return [("LPUSH", "list", step), ("RPOP", "list"), ("RPUSH", "list", step), ("LPOP", "list", rng.randint(1, 2)),
            ("LSET", "list", number // 4, "y" * rng.choice((1, 3000))), ("LINSERT", "list", "AFTER", text, step),
            ("LREM", "list", 1, f"{other}{'x' * 80}"), ("LTRIM", "list", rng.randint(0, 1), -rng.randint(1, 2)),
            ("HSET", "hash", number, "z" * len(text), f"new{step}", 1), ("HDEL", "hash", other),
            ("SREM", "set", text), ("SADD", "set", step),
            ("ZINCRBY", "zset", 0.1, text), ("ZPOPMIN", "zset"), ("ZADD", "zset", other, step),
            ("SETRANGE", "string", number * 80, step), ("APPEND", "string", step),
            ("XADD", "stream", f"{COUNT + step}-2", "step", step), ("XDEL", "stream", f"{number}-1"),
            ("XTRIM", "stream", "MINID", step // 2), ("XACK", "stream", "group", f"{step * 2}-1"),
            ("XREADGROUP", "GROUP", "group", f"consumer{step % 3}", "COUNT", 2, "STREAMS", "stream", ">"),
            ("XNACK", "stream", "slow", "FAIL", "IDS", 1, f"{number}-1"), ("XACK", "stream", "slow", f"{other}-1"),
            ("XCLAIM", "stream", "slow", f"thief{step % 4}", 0, f"{rng.randint(1, COUNT)}-1", "JUSTID"),
            ("XGROUP", "DELCONSUMER", "stream", "slow", f"thief{step % 7}"), ("XGROUP", "DESTROY", "stream", "brief"),
            ("XGROUP", "CREATE", "stream", "brief", f"{number}-0"),
            ("XREADGROUP", "GROUP", "brief", step, "COUNT", 2, "STREAMS", "stream", ">"),
            ("HSET", "expiring", number, step), ("HDEL", "expiring", other),
            ("HEXPIRE", "expiring", 2000, "FIELDS", 1, rng.randint(1, COUNT)),
            ("HPERSIST", "expiring", "FIELDS", 1, rng.randint(1, COUNT)),
            ("ARSET", "array", number * 2, step), ("ARDELRANGE", "array", other * 3, other * 3 + 7),
            ("ARINSERT", "array", step), ("JSON.SET", "json", f"$[{number // 2}]", f'"{"y" * rng.choice((1, 9000))}"'),
            ("JSON.DEL", "json", f"$[{other // 2}]"), ("JSON.ARRAPPEND", "json", "$", step),
            ("BF.MADD", "bloom", f"a{step}", f"b{step}")]


class LargeValues(unittest.TestCase):
    """The keys with the tag `moving` must end up like those with the tag `staying`."""

    def setUp(self):
        self.cluster = self.enterContext(Movable(2, options=("--slot-migration-rate", "1mb")))
        self.moving, self.staying = (self.cluster.new_key(0).decode() for _ in range(2))
        self.client = self.enterContext(RoutingClient(self.cluster))
        self.change([("EVAL", FILL, len(TYPES), *TYPES, COUNT)])

    def run_on(self, tag, commands):
        """Prefixes the keys with the tag, and returns the replies of one transaction."""
        named = (*TYPES, "renamed")
        return self.client.once(tag, *([f"{{{tag}}}{word}" if word in named else word for word in words]
                                       for words in commands))

    def change(self, commands):
        moving, staying = (repr(self.run_on(tag, commands)).replace(tag, "") for tag in (self.moving, self.staying))
        self.assertEqual(moving, staying)

    def move_during(self, commands_for):
        source, slot, steps = self.cluster.nodes[0], slot_of(self.moving), iter(range(1, COUNT))
        ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", self.cluster.name(1))

        def has_moved():
            self.change(commands_for(next(steps)))
            return jobs_of(source)[0][b"state"] != b"running"
        wait_for(has_moved, "end of the job", 60, step=0.01)
        self.assertEqual(jobs_of(source)[0][b"state"], b"success")

    def contents(self, tag):
        *ordered, fields, members, pending = self.run_on(tag, [
            ("LRANGE", "list", 0, -1), ("ZRANGE", "zset", 0, -1, "WITHSCORES"), ("GET", "string"),
            ("XINFO", "GROUPS", "stream"), ("XRANGE", "stream", "-", "+"), ("HGETALL", "hash"), ("SMEMBERS", "set"),
            ("XPENDING", "stream", "group", "-", "+", COUNT * 2)])
        *more, expiring, ttls, slow, brief, stream = self.run_on(tag, [
            ("ARSCAN", "array", 0, 1 << 60), ("ARNEXT", "array"), ("JSON.GET", "json"), ("DUMP", "bloom"),
            ("HGETALL", "expiring"), ("HTTL", "expiring", "FIELDS", COUNT, *range(COUNT)),
            ("XPENDING", "stream", "slow", "-", "+", COUNT), ("EVAL", PENDING, 1, "stream"),
            ("XINFO", "STREAM", "stream")])
        stream = {name: value for name, value in zip(stream[::2], stream[1::2]) if not name.startswith(b"radix")}
        ordered += [*more, dict(zip(expiring[::2], expiring[1::2])), [min(ttl, ttl // 1500) for ttl in ttls],
                    [(*one[:2], one[3]) for one in slow], brief, stream]
        return [*ordered, dict(zip(fields[::2], fields[1::2])), set(members), [(*one[:2], one[3]) for one in pending]]

    def assert_same_contents(self):
        for position, (moved, stayed) in enumerate(zip(self.contents(self.moving), self.contents(self.staying))):
            self.assertTrue(moved == stayed, f"part {position} of the contents differs")

    def test_every_change_reaches_the_target(self):
        rng = random.Random(1)
        self.move_during(lambda step: changes(rng, step))
        self.assert_same_contents()
        self.assertGreater(self.run_on(self.moving, [("TTL", "list")])[0], 0)

    def test_values_that_are_replaced_or_renamed_meanwhile(self):
        def replace(step):
            key = TYPES[step % len(TYPES)]
            return [("COPY" if step % 30 < len(TYPES) else "RENAME", key, "renamed"), ("RENAME", "renamed", key),
                    ("LPUSH", "list", step), ("HSET", "hash", step, step)]
        self.move_during(replace)
        self.assert_same_contents()
