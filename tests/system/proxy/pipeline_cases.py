"""A use of each command on large values, for test_pipelines.py. `{i}` counts the calls of a case."""

SIZE = 5000
READ_SCRIPT = "return redis.call('LRANGE', KEYS[1], 0, 2)"
WRITE_SCRIPT = "return redis.call('RPUSH', KEYS[1], 'x')"
LIBRARY = """#!lua name=pipelines
redis.register_function{function_name='peek', flags={'no-writes'},
                        callback=function(keys) return redis.call('LINDEX', keys[1], 0) end}
redis.register_function('unflagged_peek', function(keys) return redis.call('LINDEX', keys[1], 0) end)"""

# Why a command may make the next write of its pipeline wait. A name that ends with "|" or "." stands for a family.
MAY_SPLIT = {
    "it may block, and no later command may run meanwhile":
        "blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin wait waitaof",
    "it changes or describes its connection, which a deferral could not take back":
        "asking auth client| hello quit readonly readwrite reset select watch "
        "subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe",
    "it describes or administers one node, so the next leader would not have its reply":
        "acl| cluster| command| info lastsave lolwut memory|doctor memory|malloc-stats memory|purge memory|stats "
        "pubsub| role",
    "it manages code, which an application loads once": "function| script|",
    "each node builds its own search indexes": "ft.",
    "its reply depends on which expired keys a node has freed": "randomkey",
    "it waits for another server": "migrate",
}


def values():
    """Yields the commands that create the values. `few` values suit the commands that read a whole value."""
    members = [f"m{e}" for e in range(SIZE)]
    pairs = [word for e, member in enumerate(members) for word in (member, e)]
    yield "SET", "string", "x" * 1_000_000
    yield "SET", "page", "p" * 20_000
    yield "SET", "word", "linearizable"
    yield "RPUSH", "list", *members
    yield "HSET", "hash", *pairs
    yield "SADD", "set", *members
    yield "ZADD", "zset", *reversed(pairs)
    yield "ZADD", "names", *(word for member in members for word in (0, member))
    yield "GEOADD", "geo", *(word for e, m in enumerate(members) for word in (13 + e % 70 / 50, 52 + e // 70 / 50, m))
    yield "ARSET", "array", 0, *range(SIZE)
    yield "PFADD", "hll", *members
    yield "PFADD", "hll2", *range(SIZE)
    yield "BF.MADD", "filter", *members
    yield "JSON.SET", "json", "$", '{"n":1,"s":"a","b":true,"few":{"a":[1,2]},"list":%s}' % list(range(SIZE))
    yield from (("XADD", "stream", f"{e + 1}-1", "field", e) for e in range(SIZE))
    yield "XGROUP", "CREATE", "stream", "group", 0
    yield "XREADGROUP", "GROUP", "group", "reader", "COUNT", SIZE // 2, "STREAMS", "stream", ">"
    yield "HSET", "fewhash", *pairs[:200]
    yield "SADD", "fewset", *members[:20]
    yield "ZADD", "fewzset", *reversed(pairs[:40])
    yield "FUNCTION", "LOAD", "REPLACE", LIBRARY
    yield from (("SCRIPT", "LOAD", script) for script in (READ_SCRIPT, WRITE_SCRIPT))


# Cases are separated by ";" or a line end, and the commands of one case by ",".
READS = """
PING; PING text; ECHO text; TIME; DBSIZE; KEYS few*; SCAN 0 COUNT 10; SCAN 0 MATCH few*; CLUSTERSCAN 0
EXISTS list hash; TYPE list; TOUCH list; TTL page; PTTL page; EXPIRETIME page; PEXPIRETIME page; DUMP page
OBJECT ENCODING hash; OBJECT IDLETIME hash; OBJECT REFCOUNT hash; OBJECT FREQ missing; MEMORY USAGE hash
SORT_RO fewset ALPHA LIMIT 0 5
GET page; MGET page word; GETRANGE string 5 50; SUBSTR string -9 -1; STRLEN string; DIGEST page; LCS word word
GETBIT string 9; BITCOUNT string 0 99; BITCOUNT page; BITPOS string 1; BITFIELD_RO string GET u8 800
PFCOUNT hll; PFCOUNT hll hll2
LLEN list; LINDEX list 2500; LRANGE list 0 0; LRANGE list -100 -1; LPOS list m20
HGET hash m1; HMGET hash m1 m2; HEXISTS hash m1; HSTRLEN hash m1; HLEN hash; HRANDFIELD hash 5 WITHVALUES
HSCAN hash 0 COUNT 100; HGETALL fewhash; HKEYS fewhash; HVALS fewhash; HTTL hash FIELDS 1 m1; HPTTL hash FIELDS 1 m1
HEXPIRETIME hash FIELDS 1 m1; HPEXPIRETIME hash FIELDS 1 m1
SCARD set; SISMEMBER set m1; SMISMEMBER set m1 m2; SRANDMEMBER set 5; SSCAN set 0; SMEMBERS fewset
SINTER set fewset; SINTERCARD 2 set set LIMIT 10; SDIFF fewset set; SUNION fewset fewset
ZCARD zset; ZSCORE zset m1; ZMSCORE zset m1 m2; ZRANK zset m9; ZREVRANK zset m9; ZCOUNT zset 0 +inf
ZLEXCOUNT names - +; ZRANGE zset 0 99 WITHSCORES; ZRANGE zset 10 20 BYSCORE; ZREVRANGE zset 0 9
ZRANGEBYSCORE zset -inf +inf LIMIT 4000 10; ZREVRANGEBYSCORE zset 50 40; ZRANGEBYLEX names [m2 + LIMIT 0 10
ZREVRANGEBYLEX names + - LIMIT 0 10; ZRANDMEMBER zset 5; ZSCAN zset 0; ZINTER 2 zset fewzset
ZINTERCARD 2 zset fewzset; ZDIFF 2 fewzset zset; ZUNION 2 fewzset fewzset
GEODIST geo m1 m2; GEOHASH geo m1; GEOPOS geo m1 m2; GEOSEARCH geo FROMMEMBER m500 BYRADIUS 3 km ASC
GEORADIUS_RO geo 13.5 52.5 3 km; GEORADIUSBYMEMBER_RO geo m500 3 km
XLEN stream; XRANGE stream 100 + COUNT 10; XREVRANGE stream + - COUNT 1; XREAD COUNT 10 STREAMS stream 0
XPENDING stream group; XPENDING stream group - + 10; XINFO STREAM stream; XINFO GROUPS stream
XINFO CONSUMERS stream group
ARCOUNT array; ARLEN array; ARNEXT array; ARGET array 7; ARMGET array 1 2; ARGETRANGE array 0 9; ARSCAN array 0 9
ARLASTITEMS array 5; ARINFO array; AROP array 0 99 SUM; ARGREP array 0 99 MATCH 7
BF.EXISTS filter m1; BF.MEXISTS filter m1 m2; BF.CARD filter; BF.INFO filter; BF.SCANDUMP filter 0
JSON.GET json $.few; JSON.MGET json missing $.n; JSON.TYPE json $.n; JSON.STRLEN json $.s; JSON.ARRLEN json $.few.a
JSON.ARRINDEX json $.few.a 2; JSON.OBJKEYS json $.few; JSON.OBJLEN json $.few; JSON.RESP json $.few
JSON.DEBUG MEMORY json $.few
EVAL {read} 1 list; EVAL_RO {read} 1 list; EVALSHA {read_sha} 1 list; EVALSHA_RO {read_sha} 1 list
FCALL peek 1 list; FCALL_RO peek 1 list; FCALL unflagged_peek 1 list
MULTI, LRANGE list 0 0, GET word, EXEC; MULTI, EVAL {read} 1 list, PING, EXEC; MULTI, GET word, DISCARD; UNWATCH
"""

WRITES = """
PUBLISH news x; SPUBLISH news x; EVAL {write} 1 list; MULTI, LPUSH list x, LRANGE list 0 9, EXEC
SET key x; SET page2 {page} GET; SETNX key x; SETEX key 900 x; PSETEX key 900000 x; GETSET key x; GETEX page EX 900
GETDEL key; APPEND string x; SETRANGE string 5 x; MSET key x key2 x; MSETNX key x; MSETEX 1 key x EX 900
DELEX page IFEQ x; DELIFEQ page x; INCR n; DECR n; INCRBY n 2; DECRBY n 2; INCRBYFLOAT f 0.5; INCREX n BYINT 2
SETBIT string 9 1; BITFIELD string INCRBY u8 0 1; BITOP OR out page word; PFADD hll {i}; PFMERGE out2 hll hll2
EXPIRE list 900; PEXPIRE list 900000; EXPIREAT list 4000000000; PEXPIREAT list 4000000000000; PERSIST list
RENAME list list; RENAMENX list hash; COPY page out REPLACE; MOVE missing 1; DEL out; UNLINK out; SWAPDB 1 2
RESTORE out 0 {dump} REPLACE; RESTORE-ASKING out 0 {dump} REPLACE; SORT fewset ALPHA; SORT fewset ALPHA STORE out
LPUSH list x; RPUSH list x; LPUSHX list x; RPUSHX list x; LPOP list; RPOP list 2; LMPOP 1 list LEFT; LSET list 9 x
LMOVE list list LEFT RIGHT; RPOPLPUSH list list; LINSERT list AFTER x y; LREM list 1 y; LTRIM list 1 -1
HSET hash f x; HMSET hash f x; HSETNX hash f x; HINCRBY hash m1 1; HINCRBYFLOAT hash m2 0.5; HDEL hash m3
HEXPIRE hash 900 FIELDS 1 f; HPEXPIRE hash 900000 FIELDS 1 f; HEXPIREAT hash 4000000000 FIELDS 1 f
HPEXPIREAT hash 4000000000000 FIELDS 1 f; HPERSIST hash FIELDS 1 f; HGETEX hash EX 900 FIELDS 1 f
HSETEX hash EX 900 FIELDS 1 f x; HGETDEL hash FIELDS 1 f
SADD set {i}; SREM set {i}; SPOP set; SMOVE set fewset m1; SINTERSTORE out set fewset; SDIFFSTORE out fewset set
SUNIONSTORE out fewset fewset
ZADD zset 1 {i}; ZINCRBY zset 1 m9; ZREM zset {i}; ZPOPMIN zset; ZPOPMAX zset 2; ZMPOP 1 zset MIN
ZRANGESTORE out zset 0 9; ZREMRANGEBYRANK zset 0 0; ZREMRANGEBYSCORE zset 0 1; ZREMRANGEBYLEX names [m1 [m10
ZINTERSTORE out 2 zset fewzset; ZDIFFSTORE out 2 fewzset zset; ZUNIONSTORE out 2 fewzset fewzset
GEOADD geo 13 52 {i}; GEORADIUS geo 13.5 52.5 3 km; GEORADIUSBYMEMBER geo m500 3 km
GEOSEARCHSTORE out geo FROMMEMBER m500 BYRADIUS 3 km
XREADGROUP GROUP group reader COUNT 1 STREAMS stream >; XACK stream group {i}-1; XCLAIM stream group other 0 900-1
XAUTOCLAIM stream group other 0 0 COUNT 2; XNACK stream group FAIL IDS 1 901-1; XACKDEL stream group IDS 1 {i}-1
XDEL stream {i}-1; XDELEX stream IDS 1 {i}-1; XTRIM stream MINID {i}; XSETID stream 9000-1; XADD stream * field x
XCFGSET stream IDMP-DURATION 100; XIDMPRECORD stream producer id 4000-1; XGROUP SETID stream group 0
XGROUP CREATE stream new 0, XGROUP DESTROY stream new; XGROUP CREATECONSUMER stream group {i}
XGROUP DELCONSUMER stream group {i}
ARSET array 9 x; ARMSET array 9 x; ARSEEK array 9; ARINSERT array x; ARRING ring 9 x; ARDEL array 9
ARDELRANGE array 1 9
BF.ADD filter {i}; BF.MADD filter {i}; BF.INSERT filter ITEMS {i}; DEL out, BF.RESERVE out 0.01 1000
DEL out, BF.LOADCHUNK out 1 {chunk}
JSON.SET json $.n 1; JSON.MSET json $.n 1; JSON.MERGE json $.n 1; JSON.NUMINCRBY json $.n 1; JSON.NUMMULTBY json $.n 1
JSON.TOGGLE json $.b; JSON.STRAPPEND json $.s "a"; JSON.ARRAPPEND json $.list 1; JSON.ARRINSERT json $.few.a 0 1
JSON.ARRPOP json $.list; JSON.ARRTRIM json $.few.a 1 -1; JSON.CLEAR json $.few; JSON.DEL json $.b
JSON.FORGET json $.b; FLUSHDB; FLUSHALL
"""


def parse(text):
    """Returns each case as a list of commands, which are lists of words."""
    cases = (case.strip() for line in text.splitlines() for case in line.split(";"))
    return [[command.split() for command in case.split(",")] for case in cases if case]
