"""Generates commands across shards that need only a part of a value above cross-shard-max-bytes, or its existence."""

KINDS = ("list", "set", "zset", "stream", "string")
ELEMENTS = 300
ELEMENT_BYTES = 32 << 10  # 9.4 MB in all


def element(number):
    return b"e%d" % number + b"." * ELEMENT_BYTES


def add(kind, key, number):
    return {"list": (b"rpush", key, element(number)),
            "set": (b"sadd", key, element(number)),
            "zset": (b"zadd", key, number, element(number)),
            "stream": (b"xadd", key, b"%d-1" % number, b"field", element(number)),
            "string": (b"append", key, element(number))}[kind]


def fill(kind, large, small):
    """Returns the commands that create the large value, and a few elements in each of the keys `small`."""
    commands = [add(kind, key, number) for key in (large, *small) for number in range(ELEMENTS if key == large else 3)]
    groups = [(b"xgroup", b"create", key, b"group", 0) for key in (large, *small)]
    return commands + groups if kind == "stream" else commands


def draw(rng, kind, large, small):
    """Returns a command that uses the large value and another key. It never blocks, and leaves the value large."""
    other = rng.choice(small)
    first, second = rng.sample((large, other), 2)
    end, other_end = rng.choices((b"left", b"right"), k=2)
    count = rng.randint(1, 2)
    of_kind = {
        "list": [(b"lmove", first, second, end, other_end), (b"rpoplpush", first, second),
                 (b"blmove", large, other, end, other_end, 0), (b"lmpop", 2, first, second, end),
                 (b"blmpop", 0, 2, first, second, end), (b"blpop", first, second, 0)],
        "set": [(b"smove", first, second, element(rng.randrange(5)))],
        "zset": [(b"zmpop", 2, first, second, rng.choice((b"min", b"max"))), (b"bzpopmin", first, second, 0)],
        "stream": [(b"xread", b"count", count, b"streams", first, second, rng.randrange(3), rng.randrange(ELEMENTS)),
                   (b"xreadgroup", b"group", b"group", b"me", b"count", count, b"streams", first, second,
                    rng.choice((b">", 0)), b">")],
        "string": [(b"msetnx", first, b"value", second, b"value")]}[kind]
    of_any_kind = [(b"exists", first, second), (b"touch", first, second), (b"msetnx", first, b"1", second, b"2")]
    return rng.choice(of_kind if rng.random() < 0.8 else of_any_kind)
