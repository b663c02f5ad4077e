"""The requests of the tail `scripts`: every command, called by a script that stores the reply."""

import collections
import hashlib
import itertools
import random
from collections.abc import Iterator

from released.tails import REPLIES, REPLIES_DATABASE
from resp import Connection, to_bytes
from shards.generated import SCRIPT_CALLS, calls_of_script, generated_commands
from shards.routing import pipeline

EPISODES, EPISODE_COMMANDS = 40, 200
# From the rest of an episode, a command is taken until it has succeeded or been tried so often.
SUCCESSES, TRIES = 10, 100
PIPELINE = 25
DATABASES = 3  # as many as the generator uses

# Defines store(call, reply). A long reply is stored as its beginning and a digest.
STORE = f"""
local function show(value)
  if type(value) == 'number' then return string.format('%.17g', value) end
  if type(value) == 'string' then return '"' .. value .. '"' end
  if type(value) ~= 'table' then return tostring(value) end
  local parts = {{}}
  for key, item in pairs(value) do
    parts[#parts + 1] = (key == #parts + 1 and '' or show(key) .. '=') .. show(item)
  end
  return '{{' .. table.concat(parts, ',') .. '}}'
end
local function store(call, reply)
  local text = show(reply)
  if #text > 160 then text = text:sub(1, 140) .. '...' .. redis.sha1hex(text):sub(1, 12) end
  redis.call('select', {REPLIES_DATABASE})
  redis.call('rpush', '{REPLIES.decode()}', call:sub(1, 50) .. ' => ' .. text)
end
"""
# ARGV has the protocol and then a command. Returns 1 if the command has succeeded.
CALL = STORE + """
redis.setresp(tonumber(ARGV[1]))
local reply = redis.pcall(unpack(ARGV, 2))
store(table.concat(ARGV, ' ', 2), reply)
return type(reply) == 'table' and reply.err and 0 or 1
"""
CALL_DIGEST = hashlib.sha1(CALL.encode()).hexdigest()

# These Lua expressions read the environment without a command. Each is evaluated in a script and in a function.
EXPRESSIONS = [
    "redis.REDIS_VERSION", "redis.REDIS_VERSION_NUM", "_VERSION", "server", "names(_G)", "names(redis)",
    "names(string)", "names(table)", "names(math)", "names(os)", "names(cjson)", "names(cmsgpack)", "names(struct)",
    "names(bit)", "names(coroutine)", "{cjson._VERSION, cmsgpack._VERSION}", "tostring({})", "tostring(pcall)",
    "collectgarbage('count')", "gcinfo()", "os.clock()", "{math.random(), math.random(1000), math.random(5, 9)}",
    "{math.randomseed(7), math.random()}", "{0/0, -(0/0), 1/0, 2^53, 2^0.5, 1e-320, 7 % -3, 10^-5}",
    "{tostring(0/0), tostring(-(0/0)), tostring(1e15), tostring(0.1), 19.99 .. ''}",
    "{math.sin(1e9), math.exp(1.5), math.log(10), math.pow(3, 0.3), math.tanh(0.2), math.fmod(7, 0)}",
    "{tonumber('0x1p4'), tonumber('1e400'), tonumber(' 12 '), tonumber('zz', 36), tonumber('nan')}",
    "string.format('%d %5.2f %x %q %g', 2^40, 1/3, 255, 'a\\n', 1e100)", "string.format('%d', 1e30)",
    "string.rep('ab', -1)", "{('hello world'):find('o (w%a+)')}", "{('abc'):gsub('%w', '%0%0')}", "('a'):match('[')",
    "{[{}] = 1, [{}] = 2, [pcall] = 3, a = 4, [1.5] = 5}", "table.concat({1, {}})", "{unpack({1, 2, 3}, -1, 2)}",
    "cjson.encode({1, 2.5, 'x/\\1', {a = {}}, cjson.null})", "cjson.encode(0/0)", "cjson.encode({[1000] = 1})",
    "cjson.decode('{\"a\":[1,2e3,null,\"\\\\u00e9\"],\"b\":{}}').a[4]", "cjson.decode('{')",
    "cmsgpack.pack({1, -1, 2^40, 0.5, 'x', {a = true}})", "cmsgpack.unpack('\\193')",
    "struct.pack('>I2i8dc0', 1, -2, 0.5, 'x')", "struct.unpack('i4', 'x')",
    "{bit.tohex(-1, -4), bit.bswap(1), bit.tobit(2^40 + 5), bit.arshift(-8, 33)}", "bit.tohex(1, -2^31)",
    "redis.sha1hex('')", "redis.sha1hex()", "redis.error_reply('x')", "redis.status_reply('x')", "redis.setresp(4)",
    "redis.set_repl(9)", "redis.replicate_commands()", "redis.log(9, 'x')", "redis.breakpoint()",
    "redis.acl_check_cmd('get', 'k')", "redis.acl_check_cmd('get')", "redis.acl_check_cmd('nothing')",
    "redis.acl_check_cmd('cluster', 'drain')", "redis.call()", "redis.call({})", "redis.call('get')",
    "redis.call('incr', 'hash')", "redis.pcall('echo', 19.99)", "redis.pcall('echo', 2^63)", "undefined", "error({})",
    "error('x', 2)", "(nil)()", "setmetatable(_G, {})", "rawset(redis, 'x', 1)", "loadstring('return +')",
    "loadstring(string.dump(function() end))", "getfenv(0) == _G", "coroutine.wrap(function() error('x') end)()",
]
NAMES = "local function names(t) local all = {} for name in pairs(t) do all[#all + 1] = name end return all end\n"

# These run while no key has a TTL.
CALLS = [line.split() for line in """
    flushall; mset a 1 b text; hset hash f v; rpush list x y; sadd set x y; zadd zset 1 x; xadd stream 1-1 f v
    blmove list list left right 0; blpop list 0; brpop list 0; xgroup create stream g 0; xread streams stream 0
    xreadgroup group g c streams stream >; xclaim stream g d 0 1-1
    ft.create i schema f text; ft.alter i schema add g tag; ft.aliasadd j i; ft.aliasupdate j i; ft.aliasdel j
    ft.drop i keepdocs; ft.create i schema f text; ft.dropindex i
    xidmprecord stream p i 1-1; xcfgset stream idmp-maxsize 10; xpending stream g
    clusterscan 0; dbsize; keys *; randomkey; scan 0; scan 0 count 2; scan 0 match h* type hash
    memory usage a; memory usage hash; object refcount a; object idletime a; object freq a
    time; ping; ping x; ping x y; echo x; select 1; select 99; select x; wait 0 0; wait x 0; waitaof 0 0 0
    publish c x; spublish c x; pubsub numsub c; pubsub channels; cluster keyslot a; acl cat; acl cat string; lolwut
    info server; debug protocol map; debug sleep 0; module list; function list; script exists x; pfselftest
    nothing; object nothing; cluster nothing; module load x; swapdb 1 2
    command; command count; command list; command info; command docs; command info nothing get; command docs nothing
    command list filterby pattern *x*; command list filterby aclcat string; command list filterby aclcat array
    command list filterby aclcat admin; command list filterby module ReJSON; command list filterby x
    command getkeys set k v; command getkeysandflags set k v; command getkeysandflags set k v get
    command getkeysandflags set k v ifeq x; command getkeysandflags delex k ifeq x; command getkeysandflags pfmerge k
    command getkeysandflags bitfield k get u8 0; command getkeysandflags sort k store d; command getkeys eval x 0
    command getkeysandflags zunionstore d 2 a b; command getkeysandflags xread streams a b 0 0
    command getkeysandflags xackdel k g ids 1 1-1; command getkeysandflags migrate h 1 k 0 0 keys a b
    """.replace("\n", ";").split(";") if line.strip()]

# Users with these rules call each command once, with "1" for every argument, and then KEY_CALLS.
USERS = ("+@all %R~1", "+@all %W~1", "-@all +@read +@fast -@hash +object|encoding ~* (+@sortedset ~2)")
KEY_CALLS = [line.split() for line in (b"bitfield 1 get u8 0", b"set 1 v get", b"set 1 v ifeq x", b"delex 1 ifeq x",
                                       b"pfmerge 2", b"sort 1 by *", b"sort 1 get # store 2", b"zadd 2 1 x")]

# Below feature level 3 their replies differ between the nodes of one release, once time has passed.
DEPEND_ON_THE_NODE = ([b"dbsize"], [b"keys"], [b"scan"], [b"randomkey"], [b"clusterscan"], [b"memory", b"usage"],
                      [b"object", b"idletime"], [b"object", b"freq"])
# These would delete the stored replies, or call another server.
LEFT_OUT = ([b"flushall"], [b"migrate"], [b"script", b"flush"])
ALWAYS_FAIL = {b"ft.aggregate", b"ft.explain", b"ft.explaincli", b"ft.info", b"ft.search", b"ft.tagvals", b"lolwut",
               b"migrate", b"object|freq", b"object|idletime"}  # in a script that writes
NOT_IN_SCRIPTS = {b"select", b"config", b"watch", b"function", b"script"}


def is_one_of(words: list[bytes], beginnings: tuple[list[bytes], ...]) -> bool:
    return any([word.lower() for word in words[:len(beginning)]] == beginning for beginning in beginnings)


def shortest_call(name: bytes, arity: int) -> list[bytes]:
    words = name.split(b"|")
    return words + [b"1"] * (abs(arity) - len(words))


def table_of(connection: Connection) -> dict[bytes, tuple[int, list[bytes]]]:
    """Returns the arity and the flags of each command and subcommand."""
    return {line[0]: (line[1], line[2]) for top in connection.ask("COMMAND") for line in (top, *top[9])}


class ScriptTail:
    """Sends the requests to a node of a release."""

    def __init__(self, connection: Connection, level: int, seed: int):
        self.connection, self.level, self.seed, self.rng = connection, level, seed, random.Random(seed)
        self.table = table_of(connection)
        self.unsent, self.tries, self.successes = [], collections.Counter(), collections.Counter()

    def write(self, todays_table: dict) -> set[bytes]:
        """Returns the data commands that scripts may call, and that have never succeeded."""
        self.ask("SCRIPT", "LOAD", CALL)
        for words in CALLS:
            self.call([to_bytes(word) for word in words])
        self.evaluate_expressions()
        self.name_all_commands(todays_table)
        self.call_as_users()
        for episode in range(EPISODES):
            commands = generated_commands(self.seed * 1000 + episode, ())
            self.play(itertools.islice(commands, EPISODE_COMMANDS))
            self.call_rare_commands(commands)
            self.store_and_delete_keys()
        self.flush()
        return {name for name in self.table if self.is_for_data(name) and not self.successes[name]} - ALWAYS_FAIL

    def is_for_data(self, name: bytes) -> bool:
        _, flags = self.table.get(name, (0, []))
        return (b"write" in flags or b"readonly" in flags) and b"noscript" not in flags

    def name_of(self, words: list[bytes]) -> bytes:
        name = b"|".join(words[:2]).lower()
        return name if name in self.table else words[0].lower()

    def call(self, words: list[bytes], protocol: int = 2) -> None:
        self.tries[self.name_of(words)] += 1
        self.send([b"evalsha", CALL_DIGEST, 0, protocol, *words])

    def send(self, words: list) -> None:
        self.unsent.append(words)
        if len(self.unsent) == PIPELINE:
            self.flush()

    def flush(self) -> None:
        for words, reply in zip(self.unsent, pipeline(self.connection, self.unsent)):
            if words[0] == b"evalsha" and reply.value == b"1":
                self.successes[self.name_of(words[4:])] += 1
        self.unsent = []

    def ask(self, *words: object) -> object:
        self.flush()
        return self.connection.ask(*words)

    def evaluate_expressions(self) -> None:
        for expression in EXPRESSIONS:
            body = f"store(ARGV[1], {{pcall(function() return {expression} end)}})"
            self.ask("EVAL", STORE + NAMES + body, 0, expression)
            self.ask("FUNCTION", "LOAD", "REPLACE", f"#!lua name=tail\n{STORE}{NAMES}"
                     f"redis.register_function('evaluate', function(_, ARGV) {body} end)")
            self.ask("FCALL", "evaluate", 0, expression)

    def name_all_commands(self, todays_table: dict) -> None:
        """Calls and describes each command, including those that the release forbids in scripts or does not have."""
        for name, (arity, _) in todays_table.items():
            words = name.split(b"|")
            filled = shortest_call(name, arity)
            for call in (words, filled, [*filled, b"1"]):
                if not self.is_left_out(call):
                    self.call(call)
            for subcommand in (b"info", b"docs"):
                self.call([b"command", subcommand, name], 3)
            self.call([b"command", b"getkeysandflags", *filled, b"1"])

    def call_as_users(self) -> None:
        calls = [shortest_call(name, arity) for name, (arity, _) in self.table.items() if self.is_for_data(name)]
        for number, rules in enumerate(USERS):
            to_store = f"(+evalsha +select +rpush ~{REPLIES.decode()})"
            self.ask("AUTH", "default", "any")
            self.ask("ACL", "SETUSER", number, "on", "nopass", *rules.split(), to_store)
            self.ask("AUTH", number, "any")
            for words in filter(self.is_wanted, calls + KEY_CALLS):
                self.call(words)
        self.ask("AUTH", "default", "any")

    def is_left_out(self, words: list[bytes]) -> bool:
        return is_one_of(words, LEFT_OUT) or (self.level < 3 and is_one_of(words, DEPEND_ON_THE_NODE))

    def is_wanted(self, words: list[bytes]) -> bool:
        return words[0].lower() in self.table and not self.is_left_out(words) and sum(map(len, words)) < 2000

    def play(self, commands: Iterator[list[bytes]]) -> None:
        """Transactions and a tenth of the other commands run without a script."""
        in_transaction = False
        for words in commands:
            name = words[0].lower()
            in_transaction = name == b"multi" or (in_transaction and name != b"exec")
            if name in SCRIPT_CALLS:
                for call in filter(self.is_wanted, calls_of_script(words) if words[2:] else []):
                    self.call(call)
            elif not self.is_wanted(words):
                continue
            elif name in NOT_IN_SCRIPTS | {b"multi", b"exec"} or self.rng.random() < (0.5 if in_transaction else 0.1):
                self.send(words)
            else:
                self.call(words, self.rng.choice((2, 2, 3)))
        self.send([b"exec" if in_transaction else b"unwatch"])

    def call_rare_commands(self, commands: Iterator[list[bytes]]) -> None:
        for words in filter(self.is_wanted, commands):
            name = self.name_of(words)
            if self.is_for_data(name) and self.successes[name] < SUCCESSES and self.tries[name] < TRIES:
                self.call(words)

    def store_and_delete_keys(self) -> None:
        """Keys may have a TTL, so the tail ends without them. Stored replies say what they were."""
        for database in reversed(range(DATABASES)):
            self.ask("SELECT", database)
            for key in sorted(self.ask("KEYS", "*")):
                for reader in ([b"dump"], [b"pexpiretime"], [b"object", b"encoding"]):
                    self.call([*reader, key])
        for database in set(range(16)) - {REPLIES_DATABASE}:
            self.ask("SELECT", database)
            self.ask("FLUSHDB")
        self.ask("SELECT", 0)
