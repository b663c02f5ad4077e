"""Adapts the commands of redraft-generate, and their replies, for a comparison of two clusters that run in real time
and have different hash seeds. One of them may be a real Redis."""

import io
import math
import re
import subprocess
from typing import NamedTuple

from cluster import BUILD

# These choose at random, have cursors, or are about the scripts of one shard.
LEFT_OUT = {b"spop", b"randomkey", b"scan", b"clusterscan", b"script", b"function", b"select", b"migrate"}
FOR_ALL_KEYS = {b"flushall", b"flushdb", b"swapdb", b"dbsize", b"keys"}
SCRIPT_CALLS = {b"eval", b"eval_ro", b"evalsha", b"evalsha_ro", b"fcall", b"fcall_ro"}
ACCESS_STATISTICS = ([b"object", b"idletime"], [b"object", b"freq"])
TIME_OPTIONS = {b"ex", b"px", b"exat", b"pxat"}
TIME_COMMANDS = re.compile(rb"h?p?expire(at)?|p?setex|restore(-asking)?")
FUTURE_S = 4_102_444_800  # where the generator's clock starts
# Expiry times lie at least this far apart, so that their order does not depend on delays.
TIME_STEP_S = 1000
TIME_STEPS = 50_000

UNORDERED = {b"smembers", b"sinter", b"sunion", b"sdiff", b"hkeys", b"hvals", b"keys"}
ARBITRARY = {b"srandmember", b"hrandfield", b"zrandmember", b"dump", b"memory", b"object", b"hscan", b"sscan", b"zscan"}
EXPIRY_READS = re.compile(rb"h?p?(ttl|expiretime)")
ARBITRARY_FIELDS = {b"radix-tree-keys", b"radix-tree-nodes", b"idle", b"inactive"}

# Redis has changed these since 7.0, which refuses most blocking commands in scripts, or they show its internals.
CHANGED_COMMANDS = re.compile(rb"geo.*|pf.*|restore.*|dump|object|memory|config|cluster|xinfo|xsetid|x(auto)?claim|lcs"
                              rb"|.randmember|hrandfield|[hsz]scan|bit(count|pos|field.*)|z.*lex.*|zrange(store)?"
                              rb"|b[lrz]pop.*|blmove")
CHANGED_OPTIONS = {b"ifeq", b"ifne", b"ifdeq", b"ifdne", b"keepref", b"delref", b"acked", b"idmp", b"idmpauto", b"diff",
                   b"diff1", b"andor", b"one", b"withscore", b"aggregate", b"noscores", b"block", b"help"}
# Versions differ in which of these they accept, and in how they overflow.
ODD_NUMBER = re.compile(rb"[-(]?(\d{15,}.*|0x.*|.*\de-?\d{3,}|nan)|[-(]0", re.IGNORECASE)
FLOAT = re.compile(rb"-?\d+(\.\d+)?(e[-+]?\d+)?")


class Request(NamedTuple):
    kind: str  # "command", "transaction", "script", or "scripts": a transaction with one script for each command
    database: int
    commands: list
    watched: list


def generated_commands(seed, options):
    printed = io.BytesIO(subprocess.run([BUILD / "redraft-generate", "--first", str(seed), "--seeds", "1", "--resp",
                                         *options], check=True, capture_output=True).stdout)
    while header := printed.readline():
        yield [printed.read(int(printed.readline()[1:]) + 2)[:-2] for _ in range(int(header[1:]))]


def number_in(word):
    return int(word) if re.fullmatch(rb"[1-9]\d*", word) else 0


def calls_of_script(words):
    """Returns the commands that a generated script would run. Each follows its number of words."""
    calls, at = [], 3 + number_in(words[2])
    while at + 1 < len(words):
        end = at + 1 + max(number_in(words[at]), 1)
        calls.append(words[at + 1:end])
        at = end
    return calls


def script_request(database, commands, kind="script"):
    """A script may read access statistics only if it does not go through the log. That depends on where its keys are
    and on whether it has written on that node before, so these calls are left out."""
    kept = [words for words in commands if [word.lower() for word in words[:2]] not in ACCESS_STATISTICS]
    return Request(kind, database, kept, [])


class Adapter:
    generator_options = ()

    def __init__(self, rng):
        self.steps = iter(rng.sample(range(1, TIME_STEPS), 20_000))

    def distant_time(self, word, unit):
        """Replaces a valid expiry time with one that no test lives to see. `unit` is the option or command."""
        absolute, scale = unit.endswith(b"at"), 1000 if unit.lstrip(b"h").startswith(b"p") else 1
        if not (10**9 * scale if absolute else 0) < number_in(word) < 10**11 * scale:
            return word
        return b"%d" % ((FUTURE_S * absolute + next(self.steps) * TIME_STEP_S) * scale)

    def without_timing(self, words):
        name, lower, words = words[0].lower(), [word.lower() for word in words], list(words)
        if TIME_COMMANDS.fullmatch(name) and len(words) > 2:
            unit = (b"pxat" if b"absttl" in lower else b"px") if name.startswith(b"restore") else name
            words[2] = self.distant_time(words[2], unit)
        for at in range(2, len(words)):
            if lower[at - 1] in TIME_OPTIONS:
                words[at] = self.distant_time(words[at], lower[at - 1])
            is_min_idle = (name, at) in ((b"xclaim", 4), (b"xautoclaim", 4)) or lower[at - 1] == b"idle"
            if is_min_idle and number_in(words[at]):
                words[at] = b"0"
            if lower[at - 1] == b"idmp-duration" and number_in(words[at]):
                words[at] = b"86400"
        return words

    def adapt(self, words):
        """Returns the commands that replace this one inside a transaction or script."""
        name, options = words[0].lower(), {word.lower() for word in words[1:]}
        if name in SCRIPT_CALLS:
            return [adapted for call in calls_of_script(words) for adapted in self.adapt(call)] if words[2:] else []
        if (name in LEFT_OUT | FOR_ALL_KEYS
                or name.startswith(b"ft.")  # they have no keys
                # Patterns must be in the key's slot, and BY leaves the order of a set open.
                or (name.startswith(b"sort") and (b"by" in options or any(b"*" in word for word in options)))
                # A stream that moves is repacked, so approximate trimming may stop at another entry.
                or (name in (b"xadd", b"xtrim") and b"~" in options)
                # CLAIM orders entries by their delivery times.
                or (name == b"xreadgroup" and b"claim" in options)):
            return []
        if name == b"xadd" and b"*" in words[2:]:  # an automatic ID follows the last one if that is in the future
            return [[name, words[1], b"%d-*" % (FUTURE_S * 1000), b"f", b"v"], words]
        return [self.without_timing(words)]

    def requests(self, seed):
        database, watched, queued = 0, [], None
        for words in generated_commands(seed, self.generator_options):
            name = words[0]
            if name == b"multi":
                queued = []
            elif name == b"exec":
                yield Request("transaction", database, queued, watched)
                watched, queued = [], None
            elif queued is not None:
                queued += [words] if name == b"select" else self.adapt(words)
            elif name == b"select":
                database = int(words[1])
            elif name == b"watch":
                watched.append(words[1])
            elif name in SCRIPT_CALLS:
                yield script_request(database, self.adapt(words))
            else:
                for adapted in [words] if name in FOR_ALL_KEYS else self.adapt(words):
                    yield Request("command", database, [adapted], [])


class RedisAdapter(Adapter):
    """Keeps only the commands that Redis 7.0 has, and that later versions run in the same way."""

    generator_options = ("--no-modules",)

    def __init__(self, rng, known_names):
        super().__init__(rng)
        self.known_names = known_names

    def adapt(self, words):
        name, options = words[0].lower(), {word.lower() for word in words[1:]}
        is_comparable = (name in self.known_names and not CHANGED_COMMANDS.fullmatch(name)
                         and not options & CHANGED_OPTIONS and not (name.startswith(b"xread") and b"+" in options)
                         and not any(ODD_NUMBER.fullmatch(word) for word in words[1:]))
        return super().adapt(words) if is_comparable or name in SCRIPT_CALLS else []


def without_versions(value):
    """Removes from a plain reply what has changed since Redis 7.0: the texts of errors, and the digits of floats."""
    if isinstance(value, list):
        return [without_versions(item) for item in value]
    if isinstance(value, bytes) and (error := re.match(rb"-[A-Z]+ (?=.*\r\n)", value)):
        return error[0] + b"\r\n"
    return b"%r" % float(value) if isinstance(value, bytes) and FLOAT.fullmatch(value) else value


def plain_with_errors(reply):
    if reply.is_error:
        return reply.raw
    return [plain_with_errors(item) for item in reply.value] if isinstance(reply.value, list) else reply.plain()


def without_stream_times(value):
    if not isinstance(value, list):
        return "time" if isinstance(value, int) and 10**12 < value < 10**13 else value
    return ["arbitrary" if isinstance(name, bytes) and name in ARBITRARY_FIELDS else without_stream_times(item)
            for name, item in zip([None, *value], value)]


def agreed_part(words, value):
    """Returns the part of a plain reply that does not depend on time, chance, encodings or the hash seed."""
    name = words[0].lower()
    if value is None or (isinstance(value, bytes) and re.match(rb"-[A-Z]+ .*\r\n", value)):
        return value
    if name in ARBITRARY:
        return len(value) if isinstance(value, list) else type(value)
    if name in UNORDERED:
        return sorted(value)
    if name == b"hgetall":
        return sorted(zip(value[::2], value[1::2]))
    if name == b"arinfo":
        return value[:8]
    if name == b"xinfo":
        return without_stream_times(value)
    if name == b"xpending" and len(words) > 3:
        return [(entry, consumer, count) for entry, consumer, _, count in value]
    return value


def are_close(words, ours, expected, shrink_ms):
    """Compares expiry times. An absolute one may have grown between shards, but have shrunk only by `shrink_ms`."""
    if isinstance(ours, list) and isinstance(expected, list):
        return len(ours) == len(expected) and all(are_close(words, *pair, shrink_ms) for pair in zip(ours, expected))
    if not isinstance(ours, int) or not isinstance(expected, int) or expected < 0:
        return ours == expected
    scale = 1000 if b"p" in words[0].lower()[:2] else 1
    was_absolute = b"time" in words[0].lower() and 0 <= expected / scale - FUTURE_S <= TIME_STEPS * TIME_STEP_S
    return -(math.ceil(shrink_ms * scale / 1000) if was_absolute else 10 * scale) <= ours - expected <= 30 * scale


def are_equivalent(words, ours, expected, shrink_ms=0):
    """Compares two plain replies to the command."""
    if EXPIRY_READS.fullmatch(words[0].lower()):
        return are_close(words, ours, expected, shrink_ms)
    return ours == expected or agreed_part(words, ours) == agreed_part(words, expected)
