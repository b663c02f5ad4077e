"""Reads all data of a node in a form that does not depend on encodings, for comparing two versions."""

READERS = {
    "string": lambda node, key: node.ask("GET", key),
    "list": lambda node, key: node.ask("LRANGE", key, 0, -1),
    "set": lambda node, key: sorted(node.ask("SMEMBERS", key)),
    "hash": lambda node, key: in_pairs(node.ask("HGETALL", key)),
    "zset": lambda node, key: node.ask("ZRANGE", key, 0, -1, "WITHSCORES"),
    "stream": lambda node, key: (node.ask("XRANGE", key, "-", "+"), [
        (group[1], group[7], in_pairs(node.ask("XINFO", "CONSUMERS", key, group[1]), 2),
         [entry[:2] for entry in node.ask("XPENDING", key, group[1], "-", "+", 10000)])
        for group in node.ask("XINFO", "GROUPS", key)]),
    "array": lambda node, key: node.ask("ARSCAN", key, 0, 2**64 - 2),
    "ReJSON-RL": lambda node, key: node.ask("JSON.GET", key),
    "MBbloom--": lambda node, key: node.ask("DUMP", key),
}


def in_pairs(items, depth=1):
    """Returns name-value pairs sorted by name. Idle times are left out, because they keep changing."""
    if depth > 1:
        return [[pair for pair in in_pairs(item) if pair[0] not in (b"idle", b"inactive")] for item in items]
    return sorted(zip(items[::2], items[1::2]))


def content(node, databases=16):
    """Returns {(database, key): (type, expiry time, value)}, plus the state other than keys, for the connected node."""
    found = {}
    for database in range(databases):
        node.ask("SELECT", database)
        for key in node.ask("KEYS", "*"):
            kind = node.ask("TYPE", key).decode()
            found[database, key] = kind, node.ask("PEXPIRETIME", key), READERS[kind](node, key)
    node.ask("SELECT", 0)
    found["functions"] = node.ask("FUNCTION", "LIST", "WITHCODE")
    found["users"] = sorted(node.ask("ACL", "LIST"))
    for setting in ("hash-max-listpack-entries", "maxmemory", "databases"):
        found[setting] = node.ask("CONFIG", "GET", setting)
    return found


def differences(before, after):
    """Returns a line for each difference."""
    return [f"{name}: {str(before.get(name))[:200]} became {str(after.get(name))[:200]}"
            for name in sorted(before.keys() | after.keys(), key=str) if before.get(name) != after.get(name)]
