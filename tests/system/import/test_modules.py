"""Tests JSON documents, Bloom filters and search indexes in --import, --export and REPLICAOF. No Redis with these
modules is available, so a mock source sends their formats (docs/internals/rdb-payloads.md)."""

import socket
import struct
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import SERVER, Cluster, wait_for
from resp import command
from shards.routing import Movable, RoutingClient

LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"


def text(value):
    return bytes([len(value)]) + value


def piece(value):
    if isinstance(value, bytes):
        return b"\x05" + text(value)
    if isinstance(value, float):
        return b"\x04" + struct.pack("<d", value)
    return b"\x02\x81" + struct.pack(">q", value)


def module(name, version, *pieces):
    number = sum(LETTERS.index(letter) << (58 - 6 * i) for i, letter in enumerate(name)) + version
    return b"\x81" + number.to_bytes(8, "big") + b"".join(map(piece, pieces)) + b"\x00"


def value(key, *content):
    return b"\x07" + text(key) + module(*content)


def dump(*items):
    return b"REDIS0012" + b"".join(items) + b"\xff" + bytes(8)


# FT.CREATE shop ON JSON PREFIX 1 doc: SCHEMA $.colour AS colour TAG, with the alias `current`
INDEX = b"\xf7" + module("ft_index0", 23, 1, 1, b"shop\0", 83, 1, b"colour\0", 1, b"$.colour\0", 8, 0, -1, 6, b"\0",
                         b"JSON\0", 1, b"doc:\0", 0, 0, 0, 0, 1.0, 0, -1000, 1, b"current\0")
DOCUMENT = value(b"doc:1", "ReJSON-RL", 3, b'{"colour":"red"}')
FILTER = value(b"seen", "MBbloom--", 4, 1, 1, 5, 2, 10, 0.05, 5, 6.235224229572683, 64, 0, b"\1\b\0\x80\0\4 \0", 1)
STACK_DUMP = dump(INDEX, b"\xfe\x00", DOCUMENT, FILTER)


class Modules(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.node, self.address = self.start_node()

    def start_node(self):
        cluster = self.enterContext(Cluster(1))
        connection = cluster.connect()
        self.addCleanup(connection.close)
        return connection, f"127.0.0.1:{cluster.nodes[0].port}"

    def tool(self, *arguments):
        done = subprocess.run([SERVER, *arguments], capture_output=True, text=True, timeout=90, check=False)
        return done.returncode, done.stderr

    def load(self, content):
        (self.directory / "input").write_bytes(content)
        return self.tool("--import", self.directory / "input", self.address)

    def assert_has_stack_data(self, node, index="current"):
        self.assertEqual(node.ask("JSON.GET", "doc:1"), b'{"colour":"red"}')
        self.assertEqual(node.ask("BF.MEXISTS", "seen", "item1", "item2"), [1, 0])
        self.assertEqual(node.ask("FT.SEARCH", index, "@colour:{red}", "NOCONTENT"), [1, b"doc:1"])

    def test_a_dump_is_imported_and_can_be_imported_again(self):
        self.assertEqual(self.load(STACK_DUMP), (0, ""))
        self.assert_has_stack_data(self.node)
        status, error = self.load(STACK_DUMP)
        self.assertEqual(status, 0)
        self.assertIn("Kept the server's definition of the index 'shop'", error)

    def test_an_append_only_file_is_imported(self):
        self.assertEqual(self.load(STACK_DUMP + command("JSON.SET", "doc:2", "$", '{"colour":"blue"}') +
                                   command("BF.ADD", "seen", "more") +
                                   command("FT._CREATEIFNX", "gone", "SCHEMA", "a", "TAG") +
                                   command("FT._DROPINDEXIFX", "gone", "_FORCEKEEPDOCS") +
                                   command("FT.CREATE", "old", "PREFIX", 1, "old:", "SCHEMA", "a", "TAG") +
                                   command("HSET", "old:1", "a", "b") + command("FT._DROPIFX", "old", "")), (0, ""))
        self.assertEqual(self.node.ask("EXISTS", "old:1"), 0)
        self.assert_has_stack_data(self.node)
        self.assertEqual(self.node.ask("BF.CARD", "seen"), 2)
        self.assertEqual(self.node.ask("FT._LIST"), [b"shop"])

    def test_valkey_filters_and_unknown_encodings_are_named_and_left_out(self):
        status, error = self.load(dump(value(b"v", "bloomfltr", 1, 1), value(b"j", "ReJSON-RL", 9, b"{}"), DOCUMENT))
        self.assertEqual(status, 1)
        self.assertIn("Skipped 'v': Valkey's Bloom filters (bloomfltr) use another hash function", error)
        self.assertIn("Skipped 'j': encoding 9 of the module ReJSON-RL is not supported", error)
        self.assertEqual(self.node.ask("KEYS", "*"), [b"doc:1"])

    def test_an_export_names_its_modules_and_has_its_indexes_beside_it(self):
        self.assertEqual(self.load(STACK_DUMP), (0, ""))
        self.node.ask("FT.ALTER", "shop", "SCHEMA", "ADD", '$["a b"]', "AS", "other", "NUMERIC")
        self.node.ask("BF.INSERT", "large", "CAPACITY", 100000, "ITEMS", "a")
        path = self.directory / "dump.rdb"
        status, said = self.tool("--export", self.address, path)
        self.assertEqual(status, 0)
        self.assertIn("refuses this file unless it has these modules: ReJSON, bf", said)
        self.assertIn(f"redis-cli < {path}.indexes", said)
        self.assertNotEqual(self.tool("--export", self.address, self.directory / "v.rdb", "--for", "valkey")[0], 0)

        other, address = self.start_node()
        self.assertEqual(self.tool("--import", path, address), (0, ""))
        self.assert_has_stack_data(other)
        self.assertEqual(other.ask("DUMP", "large"), self.node.ask("DUMP", "large"))
        other.ask("FT.DROPINDEX", "shop")
        with open(f"{path}.indexes", "rb") as lines:
            replies = subprocess.run(["redis-cli", "-p", address.split(":")[1]], stdin=lines, capture_output=True,
                                     check=True, timeout=60).stdout
        self.assertEqual(set(replies.split()), {b"OK"})
        self.assert_has_stack_data(other)
        self.assertIn(b'$["a b"]', repr(other.ask("FT.INFO", "shop")).encode())
        self.node.ask("FT.DROPINDEX", "shop")
        self.assertIn(f"{path}.indexes does not belong to this file", self.tool("--export", self.address, path)[1])

    def test_several_shards_import_move_and_export_everything(self):
        shards = self.enterContext(Movable(2))
        client = self.enterContext(RoutingClient(shards))
        single, self.address = self.address, f"127.0.0.1:{shards.nodes[1].port}"
        self.assertEqual(self.load(STACK_DUMP), (0, ""))
        document = b'["%b",1]' % (b"x" * 200000)
        client.ask("JSON.SET", "{seen}long", "$", document)
        client.ask("BF.INSERT", "{seen}large", "CAPACITY", 200000, "ITEMS", "a")
        shards.move(b"seen", 1 - shards.position_of(b"seen"))
        status, said = self.tool("--export", self.address, self.directory / "all.rdb")
        self.assertEqual(status, 0)
        self.assertIn("modules: ReJSON, bf", said)
        self.assertEqual((self.directory / "all.rdb.indexes").read_text().count("FT.CREATE shop"), 1)
        self.assertEqual(self.tool("--import", self.directory / "all.rdb", single), (0, ""))
        self.assert_has_stack_data(self.node)
        self.assertEqual(self.node.ask("JSON.GET", "{seen}long"), document)
        self.assertEqual(self.node.ask("BF.MEXISTS", "{seen}large", "a", "b"), [1, 0])

    def test_replication_from_a_redis_stack(self):
        self.node.ask("FT.CREATE", "stale", "SCHEMA", "a", "TAG")
        stream = b"".join(command(*words.split()) for words in (
            "SELECT 0", 'JSON.SET doc:2 $ {"colour":"blue","n":1}', "JSON.NUMINCRBY doc:2 $.n 2", "BF.MADD seen a b",
            "FT._CREATEIFNX numbers ON JSON SCHEMA $.n AS n NUMERIC", "FT._ALIASADDIFNX digits numbers",
            "FT._ALTERIFNX numbers SCHEMA ADD $.colour AS c TAG", "FT.CREATE all ON JSON SCHEMA $.n AS n NUMERIC",
            "FT._DROPINDEXIFX all _FORCEKEEPDOCS", "FT._ALIASDELIFX current"))
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(30)
            self.node.ask("REPLICAOF", *listener.getsockname())
            with listener.accept()[0] as link:
                link.settimeout(30)
                while b"PSYNC" not in link.recv(1000):
                    link.sendall(b"+OK\r\n")
                link.sendall(b"+FULLRESYNC %b 0\r\n$%d\r\n%b" % (b"a" * 40, len(STACK_DUMP), STACK_DUMP) + stream)
                wait_for(lambda: self.node.info("replication")["slave_repl_offset"] == str(len(stream)), "the stream")
        self.assertEqual(self.node.info("replication")["master_left_out"], "0")
        self.assert_has_stack_data(self.node, "shop")
        self.assertEqual(sorted(self.node.ask("FT._LIST")), [b"numbers", b"shop"])
        self.assertEqual(self.node.ask("FT.SEARCH", "digits", "@n:[3 3] @c:{blue}", "NOCONTENT"), [1, b"doc:2"])
        self.assertEqual(self.node.ask("BF.CARD", "seen"), 3)

    def test_a_new_filter_has_the_defaults_of_the_source(self):
        stream = b"".join(command(*words.split()) for words in (
            "SELECT 0", "BF.ADD one a", "BF.MADD many a b", "BF.INSERT own CAPACITY 7 ITEMS a",
            "BF.RESERVE sized 0.1 9"))
        settings = command("bf-initial-size", 5000, "bf-error-rate", "0.010000", "bf-expansion-factor", 4)
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(30)
            self.node.ask("REPLICAOF", *listener.getsockname())
            with listener.accept()[0] as link:
                link.settimeout(30)
                while b"PSYNC" not in (request := link.recv(1000)):
                    link.sendall(settings if b"bf-*" in request else b"+OK\r\n")
                link.sendall(b"+FULLRESYNC %b 0\r\n$%d\r\n%b" % (b"a" * 40, len(dump()), dump()) + stream)
                wait_for(lambda: self.node.info("replication")["slave_repl_offset"] == str(len(stream)), "the stream")
        for key, capacity, items in ("one", 5000, 1), ("many", 5000, 2), ("own", 7, 1), ("sized", 9, 0):
            self.assertEqual([self.node.ask("BF.INFO", key, name) for name in ("CAPACITY", "EXPANSION", "ITEMS")],
                             [[capacity], [4], [items]])

    def test_a_replica_receives_the_dump_and_the_commands(self):
        self.assertEqual(self.load(STACK_DUMP), (0, ""))
        replica, _ = self.start_node()
        replica.ask("REPLICAOF", *self.address.split(":"))
        wait_for(lambda: replica.info("replication")["master_link_status"] == "up", "the link")
        self.node.ask("FT.CREATE", "numbers", "ON", "JSON", "SCHEMA", "$.n", "AS", "n", "NUMERIC")
        self.node.ask("JSON.SET", "doc:2", "$", '{"n":1}')
        self.node.ask("JSON.NUMINCRBY", "doc:2", "$.n", 2)
        self.node.ask("BF.ADD", "seen", "last")
        wait_for(lambda: replica.ask("BF.CARD", "seen") == 2, "the last write")
        self.assert_has_stack_data(replica)
        self.assertEqual(replica.ask("FT.SEARCH", "numbers", "@n:[3 3]", "NOCONTENT"), [1, b"doc:2"])
        self.node.ask("FT.DROPINDEX", "numbers", "DD")
        wait_for(lambda: replica.ask("KEYS", "*") == [b"seen"], "the deletion of the documents")
        self.assertEqual(replica.ask("FT._LIST"), [b"shop"])
        self.assertEqual(replica.info("replication")["master_left_out"], "0")
