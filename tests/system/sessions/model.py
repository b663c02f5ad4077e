"""A model of the few commands that the generated clients send, as one Redis without failures would run them."""

import collections
import dataclasses

from resp import to_bytes

WRITE = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"
READ = "return tonumber(redis.call('GET', KEYS[1]) or 0)"
FAIL = "return redis.error_reply('PLANNED failure')"
WRITE_AND_FAIL = "redis.call('INCR', KEYS[1]) return redis.error_reply('PLANNED failure')"
GROWING = {"INCR", "SET", "MSET", "RPUSH", "LMOVE", "ZINCRBY"}
OK, QUEUED = b"OK", b"QUEUED"


@dataclasses.dataclass(frozen=True)
class Error:
    code: bytes


def may_run_out_of_memory(words):
    return words[0] in GROWING or (words[0] == "EVAL" and words[1] in (WRITE, WRITE_AND_FAIL))


def refusal(words):
    """Returns the error with which a command is refused before it runs or is queued, or None."""
    if words[0] == "NOSUCHCOMMAND" or words == ("INCR",):
        return Error(b"ERR")
    return Error(b"NOPERM") if words[0] == "APPEND" else None


def value_of(reply, protocol):
    """Converts a reply to the model's form. A null of the other protocol becomes a value that the model never gives."""
    if reply.is_error:
        return Error(reply.value.split()[0])
    if reply.value is None:
        return None if (reply.kind == b"_") == (protocol == 3) else reply.raw
    if reply.kind == b"*":
        return [value_of(item, protocol) for item in reply.value]
    return float(reply.value) if reply.kind == b"," else reply.plain()


class Model:
    def __init__(self, protocol):
        self.protocol, self.database = protocol, 0
        self.databases = collections.defaultdict(dict)

    @property
    def keys(self):
        return self.databases[self.database]

    def run(self, words):
        """Applies a command and returns its reply."""
        return refusal(words) or getattr(self, "run_" + words[0].lower())(*words[1:])

    def run_ping(self, text):
        return to_bytes(text)

    def run_select(self, database):
        self.database = database
        return OK

    def run_publish(self, channel, message):
        return 0

    def run_get(self, key):
        return self.keys.get(key)

    def run_mget(self, *keys):
        return [self.keys.get(key) for key in keys]

    def run_set(self, key, value, get=None):
        old, self.keys[key] = self.keys.get(key), to_bytes(value)
        return old if get else OK

    def run_mset(self, *words):
        self.keys.update(zip(words[::2], map(to_bytes, words[1::2])))
        return OK

    def run_getdel(self, key):
        return self.keys.pop(key, None)

    def run_del(self, *keys):
        return sum(self.keys.pop(key, None) is not None for key in keys)

    def run_incr(self, key):
        if isinstance(self.keys.get(key), list):
            return Error(b"WRONGTYPE")
        self.run_set(key, int(self.keys.get(key, 0)) + 1)
        return int(self.keys[key])

    def run_zincrby(self, key, amount, member):
        score = self.keys[key] = self.keys.get(key, 0) + amount
        return float(score) if self.protocol == 3 else to_bytes(score)

    def run_rpush(self, key, element):
        self.keys.setdefault(key, []).append(to_bytes(element))
        return len(self.keys[key])

    def run_lpop(self, key):
        elements = self.keys.get(key)
        if elements and len(elements) == 1:
            del self.keys[key]
        return elements.pop(0) if elements else None

    def run_lmove(self, source, target, *_):
        element = self.run_lpop(source)
        if element is not None:
            self.run_rpush(target, element)
        return element

    def run_lrange(self, key, first, last):
        return self.keys.get(key, [])[first:last + 1]

    def run_eval(self, script, _, *keys):
        if script == READ:
            return int(self.keys.get(keys[0], 0))
        if script != FAIL:
            self.run_incr(keys[0])
        return self.run_incr(keys[1]) if script == WRITE else Error(b"PLANNED")
