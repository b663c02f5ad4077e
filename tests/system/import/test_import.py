"""Tests --import with realistic files. Most are generated here, with a checksum of 0, which means that there is
none."""

import gzip
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import SERVER, Cluster, RedisServer, free_ports, pause, wait_for
from resp import command

EXPIRING_HASH, MODULE = b"\x19", b"\x07"
LATER = 4102444800000


def text(value):
    return bytes([len(value)]) + value


def string(key, value):
    return b"\x00" + text(key) + text(value)


def database(number):
    return b"\xfe" + bytes([number])


def module_id(name):
    letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
    return sum(letters.index(letter) << (58 - 6 * i) for i, letter in enumerate(name)).to_bytes(8, "big")


def dump(*items, version=9):
    return b"REDIS%04d" % version + b"".join(items) + b"\xff" + bytes(8)


class Import(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(1)
        cls.addClassCleanup(cls.cluster.__exit__, None)
        cls.cluster.__enter__()

    def setUp(self):
        self.node = self.cluster.connect()
        self.addCleanup(self.node.close)
        self.node.ask("FLUSHALL")
        self.port = self.cluster.nodes[0].port

    def load(self, content, *options, port=None):
        """Imports `content` and returns (exit status, standard error)."""
        with tempfile.NamedTemporaryFile(suffix=".rdb") as file:
            file.write(content)
            file.flush()
            done = subprocess.run([SERVER, "--import", file.name, f"127.0.0.1:{port or self.port}", *options],
                                  capture_output=True, text=True, timeout=90, check=False)
        return done.returncode, done.stderr

    def test_too_many_databases_are_refused_before_the_first_key(self):
        status, error = self.load(dump(database(0), string(b"name", b"0"), database(20), string(b"name", b"20")))
        self.assertEqual(status, 1)
        self.assertIn("needs 21 databases, and the server has 16", error)
        self.assertEqual(self.node.ask("DBSIZE"), 0)

    def test_no_key_is_imported_into_the_wrong_database(self):
        self.node.ask("ACL", "SETUSER", "narrow", "on", ">secret", "~*", "+@all", "-select", "-config")
        status, error = self.load(dump(database(0), string(b"name", b"0"), database(3), string(b"name", b"3")),
                                  "--user", "narrow", "--pass", "secret")
        self.assertEqual(status, 1)
        self.assertIn("no permissions", error)
        self.assertNotEqual(self.node.ask("GET", "name"), b"3")

    def test_a_wrong_password_fails_the_import(self):
        status, error = self.load(dump(string(b"k", b"v")), "--pass", "wrong")
        self.assertEqual(status, 1)
        self.assertIn("the server refused AUTH", error)

    def test_a_dump_that_redis_8_8_wrote(self):
        status, error = self.load(Path(__file__).with_name("redis-8.8.rdb").read_bytes())
        self.assertEqual((status, error), (0, ""))
        self.assertEqual(self.node.ask("TYPE", "array"), b"array")
        self.assertEqual(self.node.ask("XLEN", "stream"), 3)
        pending = self.node.ask("XPENDING", "stream", "group", "-", "+", 10)
        self.assertEqual([entry[:2] for entry in pending], [[b"1-1", b"consumer"], [b"2-1", b""]])
        self.assertEqual(self.node.ask("HPEXPIRETIME", "hash", "FIELDS", 1, "field"), [LATER])

    def test_an_oversized_value_is_reported(self):
        self.node.ask("CONFIG", "SET", "proto-max-bulk-len", "1mb")
        self.addCleanup(self.node.ask, "CONFIG", "SET", "proto-max-bulk-len", "512mb")
        large = b"\x00" + text(b"large") + b"\x80" + (2 << 20).to_bytes(4, "big") + bytes(2 << 20)
        status, error = self.load(dump(large, string(b"k", b"v")))
        self.assertEqual(status, 1)
        self.assertIn("Skipped 'large': the value is too large: raise proto-max-bulk-len", error)
        self.assertIn("to 3mb", error)
        self.assertEqual(self.node.ask("GET", "k"), b"v")

    def test_a_logged_command_without_its_arguments_is_reported(self):
        status, error = self.load(command("HSET", "h") + command("SET", "k", "v"))
        self.assertEqual((status, error), (1, "Skipped 'h': wrong number of arguments for HSET\n"))
        self.assertEqual(self.node.ask("GET", "k"), b"v")

    def test_module_values_are_reported_and_the_rest_is_imported(self):
        module = MODULE + text(b"doc") + b"\x81" + module_id("TSDB-TYPE") + b"\x05" + text(b"{}") + b"\x00"
        status, error = self.load(dump(string(b"a", b"1"), module, string(b"b", b"2"), version=12))
        self.assertEqual(status, 1)
        self.assertIn("Skipped 'doc': values of the module TSDB-TYPE", error)
        self.assertEqual(self.node.ask("MGET", "a", "b"), [b"1", b"2"])

    def test_unreadable_search_indexes_are_reported_as_skipped(self):
        header = b"\xf7\x81" + module_id("ft_index0") + b"\x02\x01"
        self.assertEqual(self.load(dump(header + b"\x02\x00\x00", string(b"a", b"1"))), (0, ""))
        status, error = self.load(dump(header + b"\x02\x01\x05" + text(b"idx") + b"\x00", string(b"b", b"2")))
        self.assertEqual(status, 1)
        self.assertIn("Skipped 'search indexes': cannot read the RediSearch definitions of version 0", error)
        self.assertEqual(self.node.ask("MGET", "a", "b"), [b"1", b"2"])

    def test_an_append_only_file_with_lf_line_ends_is_refused(self):
        converted = command("SET", "b", "2").replace(b"\r\n", b"\n")
        for content in (converted, command("SET", "a", "1") + converted):
            status, error = self.load(content)
            self.assertEqual(status, 1)
            self.assertIn("ends with LF instead of CRLF", error)
        self.assertEqual(self.node.ask("DBSIZE"), 0)

    def test_field_ttls_are_imported(self):
        """The hash is as Redis 7.4.1 saved it, with one field that expires and one that does not."""
        fields = bytes.fromhex("29000000 0600 85746f6b656e06 82743103 f400d8c32cbb03000009"
                               "847573657205 83616e6e04 0001 ff")
        expiring = EXPIRING_HASH + text(b"session") + LATER.to_bytes(8, "little") + text(fields)
        self.assertEqual(self.load(dump(string(b"a", b"1"), expiring, version=12)), (0, ""))
        self.assertEqual(self.node.ask("HPEXPIRETIME", "session", "FIELDS", "2", "token", "user"), [LATER, -1])
        self.assertEqual(self.node.ask("HMGET", "session", "token", "user"), [b"t1", b"ann"])

    def test_empty_keys_are_skipped_as_in_redis(self):
        empty = b"".join(bytes([kind]) + text(b"empty%d" % kind) + b"\x00" for kind in (1, 2, 4))
        self.assertEqual(self.load(dump(empty, string(b"k", b"v"))), (0, ""))
        self.assertEqual(self.node.ask("KEYS", "*"), [b"k"])

    def test_streams_of_old_versions(self):
        """The stream has two entries but a length of three, as an old bug left it, and a group that has read both."""
        entries = bytes.fromhex("2800 0000 0f00 0201 0001 0101 816e 0200 0102 0100 0100 0181 6102 0401"
                                "0201 0101 0001 8162 0204 01ff")
        first = (1).to_bytes(8, "big") + (5).to_bytes(8, "big")
        stream = b"\x0f" + text(b"jobs") + b"\x01" + text(first) + text(entries)
        position, group = b"\x03\x06\x01", b"\x01" + text(b"workers") + b"\x06\x01\x00\x00"
        self.assertEqual(self.load(dump(stream + position + group)), (0, ""))
        self.assertEqual(self.node.ask("XLEN", "jobs"), 2)
        self.node.ask("XADD", "jobs", "9-1", "n", "9")
        self.assertEqual(self.node.ask("XINFO", "GROUPS", "jobs")[0][-4:], [b"entries-read", 2, b"lag", 1])

    def test_padding_after_the_checksum_is_ignored(self):
        self.assertEqual(self.load(dump(string(b"k", b"v")) + b"\n"), (0, ""))
        self.assertEqual(self.node.ask("GET", "k"), b"v")

    def test_other_files_are_recognised(self):
        whole = dump(string(b"k", b"v"))
        for content, sentence in ((b"\x28\xb5\x2f\xfd" + whole, "zstd -dc FILE | redraft-admin import /dev/stdin"),
                                  (gzip.compress(whole)[:-12], "the file is truncated"),
                                  (whole[:-4], "truncated"), (b"", "empty"), (b"k,v\n", "not an RDB file"),
                                  (dump(b"\x30" + text(b"new") + b"\x01"), "'new' has a value of RDB type 48")):
            status, error = self.load(content)
            self.assertEqual(status, 1)
            self.assertIn(sentence, error)
        self.assertEqual(self.node.ask("DBSIZE"), 0)

    def test_a_corrupt_gzip_member_does_not_pass_for_the_end_of_the_file(self):
        first, second = (gzip.compress(command("SET", key, "v")) for key in "ab")
        status, error = self.load(first + b"?" + second[1:])
        self.assertEqual(status, 1)
        self.assertIn("bytes that are not gzip data", error)
        self.assertEqual(self.node.ask("DBSIZE"), 0)
        self.assertEqual(self.load(first + bytes(512)), (0, ""))  # gzip ignores such padding too

    def test_a_gzip_file_is_decompressed(self):
        half = len(dump(string(b"k", b"v"))) // 2
        whole = dump(string(b"k", b"v"))
        self.assertEqual(self.load(gzip.compress(whole[:half]) + gzip.compress(whole[half:])), (0, ""))
        self.assertEqual(self.node.ask("GET", "k"), b"v")

    def test_dumps_of_valkey_9_and_redis_8(self):
        """Both use type 22 and opcode 243, with different meanings, and Redis 8.6 also stores a stream's producers."""
        expiring = b"\x16" + text(b"session") + b"\x01" + text(b"f") + text(b"v") + LATER.to_bytes(8, "little")
        valkey = b"VALKEY080" + dump(string(b"a", b"1"), expiring, string(b"b", b"2"))[9:]
        status, error = self.load(valkey)
        self.assertEqual((status, error), (0, ""))
        self.assertEqual(self.node.ask("HPEXPIRETIME", "session", "FIELDS", "1", "f"), [LATER])
        self.assertEqual(self.node.ask("MGET", "a", "b"), [b"1", b"2"])
        stream = b"\x1a" + text(b"jobs") + bytes(10) + b"\x01\x02\x01" + text(b"p") + b"\x01" + text(
            b"once") + b"\x05\x01" + bytes(2)
        self.assertEqual(self.load(dump(stream, string(b"c", b"3"), version=13)), (0, ""))
        self.assertEqual(self.node.ask("TYPE", "jobs"), b"stream")
        self.assertEqual(self.node.ask("GET", "c"), b"3")

    def test_append_only_files(self):
        """With or without an RDB preamble, the commands take effect as in a starting Redis, regardless of what has
        expired since."""
        log = b"".join(command(*words) for words in (
            ("SELECT", "3"), ("SET", "n", "1", "PXAT", "1000"), ("INCR", "n"), ("PERSIST", "n"), ("MULTI",),
            ("RPUSH", "l", "a"), ("RPUSH", "l", "b"), ("EXEC",), ("SET", "gone", "1", "PXAT", "1000")))
        behind = log + b"#TS:1700000000\r\n" + command("MULTI") + command("RPUSH", "l", "c")[:-3]
        for content in (behind, dump(database(3), string(b"m", b"7")) + behind):
            self.node.ask("FLUSHALL")
            status, error = self.load(content)
            self.assertEqual(status, 0)
            self.assertIn("The last command of the AOF is truncated", error)
            self.node.ask("SELECT", "3")
            self.assertEqual(self.node.ask("LRANGE", "l", "0", "-1"), [b"a", b"b"])
            self.assertEqual(self.node.ask("GET", "n"), b"2")
            self.assertEqual(self.node.ask("DBSIZE"), 3 if content is not behind else 2)
            self.node.ask("SELECT", "0")

    def test_module_commands_in_an_append_only_file_are_reported(self):
        status, error = self.load(command("SET", "a", "1") + command("TS.ADD", "doc", "1", "2"))
        self.assertEqual(status, 1)
        self.assertIn("Skipped 'doc': redraft does not support the command TS.ADD", error)
        self.assertEqual(self.node.ask("GET", "a"), b"1")

    def test_the_append_only_directory_of_a_redis(self):
        with RedisServer("--appendonly", "yes", "--aof-use-rdb-preamble", "yes") as redis:
            with redis.connect() as there:
                there.ask("FUNCTION", "LOAD", "#!lua name=f\nredis.register_function('f', function() return 1 end)")
                there.ask("SET", "before", "1")
                there.ask("BGREWRITEAOF")
                wait_for(lambda: there.info("persistence")["aof_rewrite_in_progress"] == "0", "rewrite")
                there.ask("XADD", "after", "1-1", "n", "1")
            for path in (redis.directory / "appendonlydir", redis.directory / "appendonlydir/appendonly.aof.manifest"):
                self.node.ask("FLUSHALL")
                done = subprocess.run([SERVER, "--import", path, f"127.0.0.1:{self.port}"], capture_output=True,
                                      text=True, timeout=60, check=False)
                self.assertEqual((done.returncode, done.stderr), (0, ""))
                self.assertEqual(self.node.ask("GET", "before"), b"1")
                self.assertEqual(self.node.ask("XLEN", "after"), 1)
                self.assertEqual(self.node.ask("FCALL", "f", "0"), 1)

    def load_directory(self, files):
        """Imports a directory with the files {name: content} and returns (exit status, standard error)."""
        with tempfile.TemporaryDirectory() as directory:
            for name, content in files.items():
                Path(directory, name).write_bytes(content)
            done = subprocess.run([SERVER, "--import", directory, f"127.0.0.1:{self.port}"], capture_output=True,
                                  text=True, timeout=90, check=False)
        return done.returncode, done.stderr

    def test_history_files_are_skipped_and_the_base_file_comes_first(self):
        manifest = (b"# a comment\nfile old.aof seq 1 type h startoffset 0 endoffset 2100\n"
                    b"file deleted.aof seq 1 type h\n"
                    b"file new.aof seq 2 type i startoffset 2100\ntype b seq 2 file base.rdb\n")
        files = {"a.manifest": manifest, "temp-a.manifest": b"file old.aof seq 1 type i\n",
                 "base.rdb": dump(string(b"n", b"100")), "old.aof": command("INCR", "n") * 100,
                 "new.aof": command("INCR", "n")}
        self.assertEqual(self.load_directory(files), (0, ""))
        self.assertEqual(self.node.ask("GET", "n"), b"101")

    def test_file_names_that_redis_quotes_are_found(self):
        with RedisServer("--appendonly", "yes", "--appendfilename", "my \"caf\u00e9\"\tfile.aof") as redis:
            with redis.connect() as there:
                there.ask("SET", "k", "v")
            files = {path.name: path.read_bytes() for path in (redis.directory / "appendonlydir").iterdir()}
        self.assertEqual(self.load_directory(files), (0, ""))
        self.assertEqual(self.node.ask("GET", "k"), b"v")

    def test_a_directory_that_redis_would_not_load_is_refused(self):
        first, second = b"file 1.aof seq 1 type i\n", b"file 2.aof seq 2 type i\n"
        whole = {"a.manifest": first + second, "1.aof": command("INCR", "n"), "2.aof": command("INCR", "n")}
        for change, sentence in (({"a.manifest": first + first}, "line 2: seq does not increase"),
                                 ({"a.manifest": first + second[:-10]}, "line 2: expected"),
                                 ({"a.manifest": first + b"file 2.aof seq 2 type x\n"}, "line 2: expected"),
                                 ({"a.manifest": (first + second).replace(b"type i", b"type b")}, "more than one"),
                                 ({"a.manifest": first + b"file 3.aof seq 3 type i\n"}, "3.aof"),
                                 ({"b.manifest": first}, "several manifests"),
                                 ({"1.aof": command("MULTI") + command("INCR", "n")}, "a transaction is truncated")):
            with self.subTest(change):
                status, error = self.load_directory(whole | change)
                self.assertEqual(status, 1)
                self.assertIn(sentence, error)
        self.assertEqual(self.node.ask("DBSIZE"), 0)

    def test_corruption_does_not_pass_for_the_end_of_the_file(self):
        first, rest = command("SET", "a", "1"), command("SET", "b", "2") * 3
        for content, sentence in ((first + rest.replace(b"$1", b"$9991", 1), "corrupt at byte 27"),
                                  (first + bytes(100), "corrupt at byte 27"),
                                  (dump(string(b"a", b"1")) + b"+" + rest[1:], "bytes that are not commands"),
                                  (dump(string(b"a", b"1")) * 2, "bytes that are not commands")):
            with self.subTest(content):
                status, error = self.load(content)
                self.assertEqual(status, 1)
                self.assertIn(sentence, error)
        self.assertEqual(self.node.ask("DBSIZE"), 0)
        self.assertEqual(self.load(dump(string(b"a", b"1")) + b"5f" * 20), (0, ""))  # from `redis-cli --rdb -`

    def test_nothing_is_dropped_silently(self):
        valkey_search = b"\xf7\x81" + module_id("Vk-Search") + b"\x02\x02\x02\x01\x00"
        metadata = b"\xf3\x01KEYM\x02\x07\x00"
        for content, sentence in ((command("XGROUP", "NEWER", "x"), "not support the command XGROUP"),
                                  (command("SETRANGE", "r", 1 << 50, "z"), "Skipped 'r': ERR string exceeds"),
                                  (command("SELECT", 2000) + command("SET", "k", "v"), "only the first 1024"),
                                  (dump(valkey_search), "Skipped 'search indexes'"),
                                  (dump(metadata + string(b"k", b"v"), version=13), "Skipped 'key metadata'")):
            with self.subTest(content):
                status, error = self.load(content)
                self.assertEqual(status, 1)
                self.assertIn(sentence, error)

    def test_an_expiry_time_of_zero_is_in_the_past(self):
        self.assertEqual(self.load(dump(b"\xfc" + bytes(8) + string(b"k", b"v"))), (0, ""))
        self.assertEqual(self.node.ask("EXISTS", "k"), 0)

    def test_evicted_keys_are_a_failure(self):
        self.node.ask("CONFIG", "SET", "maxmemory", "1mb", "maxmemory-policy", "allkeys-random")
        self.addCleanup(self.node.ask, "CONFIG", "SET", "maxmemory", "0", "maxmemory-policy", "noeviction")
        value = b"\x80" + (50000).to_bytes(4, "big") + bytes(50000)
        status, error = self.load(dump(*(b"\x00" + text(b"k%d" % i) + value for i in range(40))))
        self.assertEqual(status, 1)
        self.assertIn("keys during the import, so some may be missing", error)
        self.node.ask("FLUSHALL")
        self.assertEqual(self.load(dump(string(b"k", b"v"))), (0, ""))

    def test_a_hash_in_which_a_field_has_expired_since(self):
        log = command("HSETEX", "h", "PXAT", 1000, "FIELDS", 1, "old", 1)
        log += command("HSETEX", "h", "PXAT", LATER, "FIELDS", 1, "new", 2)
        self.assertEqual(self.load(log), (0, ""))
        self.assertEqual(self.node.ask("HPEXPIRETIME", "h", "FIELDS", 2, "old", "new"), [-2, LATER])

    def test_a_logged_restore_replaces_a_key_that_had_expired(self):
        self.node.ask("SET", "k", "new")
        log = command("SET", "k", "old", "PXAT", 1000) + command("RESTORE", "k", 0, self.node.ask("DUMP", "k"))
        self.node.ask("DEL", "k")
        self.assertEqual(self.load(log), (0, ""))
        self.assertEqual(self.node.ask("GET", "k"), b"new")

    def test_entries_that_a_logged_command_trims_do_not_count_as_deleted(self):
        log = "XADD x 1-1 f v", "XGROUP CREATE x g $", "XTRIM x MAXLEN 0 ACKED"
        self.assertEqual(self.load(b"".join(command(*line.split()) for line in log)), (0, ""))
        info = self.node.ask("XINFO", "STREAM", "x")
        self.assertEqual([info[info.index(name) + 1] for name in (b"length", b"max-deleted-entry-id")], [0, b"0-0"])

    def test_forms_that_newer_servers_write(self):
        """The import accepts these forms, as Redis 8.8 and Valkey 9.1 wrote them. A client may not send the XADD."""
        forms = [f"HPEXPIREAT h {LATER} FIELDS 2 a b NX", f"HPEXPIREAT h {LATER + 1} XX LT FIELDS 2 a c",
                 f"HSETEX h FIELDS 1 d 4 PXAT {LATER + 2} FNX", f"HPEXPIREAT h {1 << 47} FIELDS 1 e",
                 "XADD x ACKED IDMP p m MAXLEN = 2 LIMIT 5 3-1 f v"]
        log = [f"HSETEX h PXAT {LATER + 5} FIELDS 1 a 1", "HSET h b 2 c 3 e 5", "XADD x 1-1 f v", "XADD x 2-1 f v",
               *forms, "XDELEX x ACKED IDS 1 2-1"]
        self.assertEqual(self.load(b"".join(command(*line.split()) for line in log)), (0, ""))
        self.assertEqual(self.node.ask("HPEXPIRETIME", "h", "FIELDS", 5, *"abcde"),
                         [LATER + 1, LATER, -1, LATER + 2, 1 << 47])
        self.assertEqual(self.node.ask("XRANGE", "x", "-", "+"), [[b"3-1", [b"f", b"v"]]])
        self.assertTrue(self.node.call(*forms[-1].split()).is_error)

    def test_released_entries_and_idempotency_keys(self):
        entry = f"{LATER}-0"
        log = [f"XADD x {entry} f v", "XGROUP CREATE x g $", f"XNACK x g FAIL IDS 1 {entry} RETRYCOUNT 3 FORCE",
               "XCFGSET x IDMP-DURATION 500", f"XIDMPRECORD x p m {entry}"]
        self.assertEqual(self.load(b"".join(command(*line.split()) for line in log)), (0, ""))
        self.assertEqual(self.node.ask("XPENDING", "x", "g", "-", "+", 9), [[entry.encode(), b"", -1, 3]])
        self.assertEqual(self.node.ask("XADD", "x", "IDMP", "p", "m", "*", "f", "v"), entry.encode())
        info = self.node.ask("XINFO", "STREAM", "x")
        self.assertEqual(info[info.index(b"idmp-duration") + 1], 500)

    def test_libraries_as_editors_save_them(self):
        for first in (b"#!lua name=f \n", b"#!lua name=f\r\n"):
            code = first + b"redis.register_function('f', function() return 1 end)"
            self.assertEqual(self.load(dump(b"\xf5\x40" + text(code), version=10)), (0, ""))
            self.assertEqual(self.node.ask("FCALL", "f", "0"), 1)

    def test_a_file_above_maxmemory_is_refused_before_the_first_key(self):
        self.node.ask("CONFIG", "SET", "maxmemory", "1mb")
        self.addCleanup(self.node.ask, "CONFIG", "SET", "maxmemory", "0")
        value = b"\x00" + text(b"k") + b"\x80" + (2 << 20).to_bytes(4, "big") + bytes(2 << 20)
        status, error = self.load(dump(value))
        self.assertEqual(status, 1)
        self.assertIn("the file has 2 MiB of data", error)
        self.assertIn("Nothing was imported", error)

    def test_a_pipe_is_read(self):
        done = subprocess.run([SERVER, "--import", "/dev/stdin", f"127.0.0.1:{self.port}"], capture_output=True,
                              input=dump(string(b"k", b"v")), timeout=60, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, b""))
        self.assertEqual(self.node.ask("GET", "k"), b"v")

    def test_a_connection_error_is_printed_while_retrying(self):
        with tempfile.NamedTemporaryFile(suffix=".rdb") as file:
            file.write(dump(string(b"k", b"v")))
            file.flush()
            process = subprocess.Popen([SERVER, "--import", file.name, f"127.0.0.1:{free_ports(1)[0]}"],
                                       stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
            with process:
                self.assertRegex(process.stderr.readline(), "^Retrying .*Connection refused")
                self.assertIsNone(process.poll())
                process.terminate()

    def test_the_leader_is_found_without_redirects(self):
        with Cluster(3, options=["--cluster-enabled", "no"]) as cluster:
            status, error = self.load(dump(string(b"k", b"v")), port=cluster.followers()[0].port)
            self.assertEqual(status, 0, error)
            with cluster.connect() as leader:
                self.assertEqual(leader.ask("GET", "k"), b"v")

    def test_another_member_is_asked_when_the_given_leader_is_lost(self):
        with Cluster(3, short_timeout=True) as cluster, cluster.connect() as leader, \
                tempfile.NamedTemporaryFile() as file:
            file.write(dump(string(b"k", b"v")))
            file.flush()
            leader.ask("CLIENT", "PAUSE", 60000, "WRITE")
            lost = cluster.wait_leader()
            words = [SERVER, "--import", file.name, f"127.0.0.1:{lost.port}"]
            with subprocess.Popen(words, stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as importer:
                wait_for(lambda: leader.info("clients")["blocked_clients"] == "1", "paused import")
                lost.kill()
                error = importer.communicate(timeout=90)[1]
            self.assertEqual(importer.returncode, 0, error)
            with cluster.connect() as successor:
                self.assertEqual(successor.ask("GET", "k"), b"v")

    def test_evictions_before_a_leader_change_are_a_failure(self):
        options = ["--maxmemory", "1mb", "--maxmemory-policy", "allkeys-random"]
        with Cluster(3, options=options) as cluster, cluster.connect() as leader, tempfile.NamedTemporaryFile() as file:
            file.write(dump(string(b"k", b"v")))
            file.flush()
            leader.ask("CLIENT", "PAUSE", 60000, "WRITE")
            words = [SERVER, "--import", file.name, f"127.0.0.1:{cluster.wait_leader().port}"]
            with subprocess.Popen(words, stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as importer:
                wait_for(lambda: leader.info("clients")["blocked_clients"] == "1", "paused import")
                pause(importer)
                try:
                    leader.ask("CLIENT", "KILL", "TYPE", "normal")
                    leader.ask("CLIENT", "UNPAUSE")
                    for number in range(40):
                        leader.ask("SET", number, bytes(50000))
                    leader.ask("CONFIG", "SET", "maxmemory", 0)
                    cluster.hand_over()
                finally:
                    importer.send_signal(signal.SIGCONT)
                self.assertIn("keys during the import, so some may be missing", importer.communicate(timeout=90)[1])
                self.assertEqual(importer.returncode, 1)


if __name__ == "__main__":
    unittest.main()
