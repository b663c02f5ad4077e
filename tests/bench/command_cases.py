"""The cases of tests/bench/commands, one on each line.

A case is `PREPARATION ; ... ; COMMAND`, and only its last command is measured. A preparation that begins with WAITING
is sent by one blocked client for each call, and one that begins with BYSTANDER by a single blocked client. The calls
form one pipeline, unless the command begins with APART: then each has its own connection, as workers do.

    @hash     a copy of that value (see `values`), which all calls of a batch share
    %hash     a copy that is replaced before the calls have used half of its elements; {j} counts them
    !hash     a copy for each call
    {i}       the number of the call
    {e}       the number of an element that the value has
    {n} {h}   the number of elements of the value, and half of it
    {value}   a short or a long string
    [m{k}]    the words in the brackets, once for small values and 100 times for large ones; {k} is as unique as {i}
    {m}       the number of these repetitions
"""

from collections.abc import Iterator
from typing import NamedTuple

Words = tuple[object, ...]


class Size(NamedTuple):
    name: str
    elements: int
    string_bytes: int
    repetitions: int
    pending: int


SMALL = Size("small", elements=10, string_bytes=16, repetitions=1, pending=10)
LARGE = Size("large", elements=10_000, string_bytes=1_000_000, repetitions=100, pending=200_000)

NOT_MEASURED = {
    "cluster|replicated": "only the replication link sends it",
    "clusterscan": "Redis lacks it",
    "ft.": "`documents` and `text_search` measure searches",
    "function|": "it manages code, not data",
    "lolwut": "it has no data",
    "migrate": "it needs a second server",
    "object|freq": "it needs another eviction policy",
    "pfdebug": "it is for tests",
    "restore-asking": "it is RESTORE",
    "bf.loadchunk": "it continues a BF.SCANDUMP",
    "flushall": "it is FLUSHDB for each database",
}


def values(name: str, key: str, size: Size, text: bytes) -> Iterator[Words]:
    """Yields the commands that create a value. "set2" and so on share half of their elements with "set"."""
    kind = name.removesuffix("2")
    first = size.elements // 2 if kind != name else 0
    numbers = range(first, first + size.elements)
    if kind == "string":
        yield "SET", key, text[::-1] if first else text
    elif kind == "zeros":
        yield "SETBIT", key, 8 * size.string_bytes - 1, 1
    elif kind == "hll":
        yield "PFADD", key, *(f"m{e}" for e in numbers)
    elif kind == "sparse":
        yield "PFADD", key, *(f"m{e}" for e in numbers[:1000])
    elif kind == "pending":
        yield from (("XADD", key, f"{e + 1}-1", "field", e) for e in range(size.pending))
        yield "XGROUP", "CREATE", key, "group", 0
        yield "XREADGROUP", "GROUP", "group", "reader", "STREAMS", key, ">"
    elif kind == "stream":
        yield from (("XADD", key, f"{e + 1}-1", "field", f"value{e}") for e in numbers)
        yield "XGROUP", "CREATE", key, "unread", 0
        yield "XGROUP", "CREATE", key, "group", 0
        yield "XREADGROUP", "GROUP", "group", "reader", "STREAMS", key, ">"
    elif kind == "json":
        members = ",".join(f'"m{e}":{e}' for e in numbers)
        yield "JSON.SET", key, "$", f'{{"number":1,"text":"a","flag":true,"list":{list(numbers)},"map":{{{members}}}}}'
    else:
        shuffled = [first + e * 7919 % size.elements for e in range(size.elements)]
        for e in shuffled:
            yield {
                "array": ("ARSET", key, e, e * 3),
                "geo": ("GEOADD", key, 13 + e % 100 / 100, 52 + e // 100 / 100, f"m{e}"),
                "hash": ("HSET", key, f"m{e}", e),
                "integers": ("SADD", key, e),
                "list": ("RPUSH", key, f"m{e}"),
                "names": ("ZADD", key, 0, f"m{e}"),
                "numbers": ("RPUSH", key, e),
                "set": ("SADD", key, f"m{e}"),
                "volatile": ("HSETEX", key, "EX", 100_000 + e, "FIELDS", 1, f"m{e}", e),
                "zset": ("ZADD", key, e + 0.5, f"m{e}"),
            }[kind]


# These cases do not depend on the size.
UNSIZED = """
INCR counter
DECR counter
INCRBY counter 5
DECRBY counter 5
INCRBYFLOAT counter 0.25
INCREX counter BYINT 2 EX 1000
SET key{i} a ; EXPIRE key{i} 1000
SET key{i} a ; PEXPIRE key{i} 1000000
SET key{i} a ; EXPIREAT key{i} 4000000000
SET key{i} a ; PEXPIREAT key{i} 4000000000000
SET key{i} a EX 1000 ; PERSIST key{i}
SET key a EX 1000 ; TTL key
SET key a EX 1000 ; PTTL key
SET key a EX 1000 ; EXPIRETIME key
SET key a EX 1000 ; PEXPIRETIME key
SWAPDB 2 3
XADD events{i} 1-1 field value ; XSETID events{i} 2-1
XADD events 1-1 field value ; XIDMPRECORD events producer id{i} 1-1
BF.RESERVE filter{i} 0.01 1000
INFO
INFO all
INFO server
INFO clients
INFO memory
INFO persistence
INFO stats
INFO replication
INFO cpu
INFO commandstats
INFO latencystats
INFO errorstats
INFO keyspace
RPUSH queue{i} job ; BRPOP queue{i} 0
WAITING BRPOP queue 0 ; LPUSH queue job
XGROUP CREATE events group $ MKSTREAM ; BYSTANDER XREADGROUP GROUP group reader BLOCK 0 STREAMS events > ; \
WAITING BRPOP queue 0 ; LPUSH queue job
WAITING BLMOVE queue taken LEFT RIGHT 0 ; RPUSH queue job
WAITING BRPOP queue{i} 0 ; LPUSH queue{i} job
XGROUP CREATE events group $ MKSTREAM ; BYSTANDER XREADGROUP GROUP group reader BLOCK 0 STREAMS events > ; \
WAITING BZPOPMIN queue 0 ; ZADD queue 1 job
XGROUP CREATE events group $ MKSTREAM ; WAITING XREADGROUP GROUP group reader{i} COUNT 1 BLOCK 0 STREAMS events > ; \
XADD events * field value
WAITING XREAD BLOCK 0 STREAMS events{i} $ ; XADD events{i} * field value
"""

SIZED = """
GET @string
SET key {value}
SET key{i} {value} EX 1000
SET @string {value} GET
SETNX key{i} {value}
SETEX key 1000 {value}
PSETEX key 1000000 {value}
GETSET @string {value}
GETEX @string EX 1000
GETDEL !string
APPEND @string 0123456789
APPEND key{i} {value}
STRLEN @string
GETRANGE @string 1 -2
SUBSTR @string 5 10
SETRANGE @string 5 abc
SETRANGE @string 1 {value}
DIGEST @string
DELEX !string IFNE other
DELIFEQ !string {value}
MSET [key{k} value]
MSETNX [key{k} value]
MSETEX {m} [key{k} value] EX 1000
MSET [key{k} value] ; MGET [key{k}]
SETRANGE one {m}0 a ; SETRANGE two {m}0 b ; LCS one two

SETBIT @string {e} 1
GETBIT @string {e}
BITCOUNT @string
BITCOUNT @string 3 -3 BIT
BITPOS @zeros 1
BITFIELD @string [INCRBY u8 #{k} 1]
BITFIELD_RO @string [GET i13 {k}]
BITOP AND out @string @string2
BITOP OR out @string @string2
BITOP XOR out @string @string2
BITOP NOT out @string
BITOP DIFF out @string @string2
BITOP DIFF1 out @string @string2
BITOP ANDOR out @string @string2
BITOP ONE out @string @string2
BITOP OR out @string @string2 @zeros @zeros2
BITOP ONE out @string @string2 @zeros @zeros2
BITOP XOR @string @string @string2

PFADD @hll m{e}
PFADD @hll [new{k}]
PFADD %sparse new{i}
PFCOUNT @hll
PFADD !hll a b c d e f g h i j k l m n o p ; PFCOUNT !hll
PFCOUNT @hll @hll2
PFCOUNT @sparse @sparse2
PFMERGE out @hll @hll2
PFMERGE out{i} @hll @hll2
PFMERGE out @sparse @sparse2
PFMERGE out{i} @sparse @sparse2

EXISTS @hash
TYPE @hash
TOUCH @hash
OBJECT ENCODING @hash
OBJECT IDLETIME @hash
OBJECT REFCOUNT @hash
MEMORY USAGE @hash
RENAME !hash out{i}
RENAMENX !hash out{i}
MOVE !hash 2
MSET [key{k} value] ; DEL [key{k}]
DEL !string
DEL !list
DEL !hash
DEL !set
DEL !zset
DEL !stream
UNLINK !hash
COPY @string out REPLACE
COPY @list out REPLACE
COPY @hash out REPLACE
COPY @set out REPLACE
COPY @zset out REPLACE
COPY @stream out REPLACE
COPY @array out REPLACE
DUMP @string
DUMP @list
DUMP @hash
DUMP @set
DUMP @zset
DUMP @stream
RESTORE out 0 {dump:string} REPLACE
RESTORE out 0 {dump:list} REPLACE
RESTORE out 0 {dump:hash} REPLACE
RESTORE out 0 {dump:set} REPLACE
RESTORE out 0 {dump:zset} REPLACE
RESTORE out 0 {dump:stream} REPLACE
DEBUG POPULATE {n} ; DBSIZE
DEBUG POPULATE {n} ; RANDOMKEY
DEBUG POPULATE {n} ; KEYS *
DEBUG POPULATE {n} ; KEYS key:1*7
DEBUG POPULATE {n} ; SCAN 0 COUNT 100
DEBUG POPULATE {n} ; SCAN 0 COUNT 1000 MATCH *7 TYPE string
FLUSHDB
SORT @numbers
SORT @numbers LIMIT 0 10
SORT @list ALPHA STORE out
DEBUG POPULATE {n} ; SORT @integers BY key:* ALPHA GET key:*
SORT_RO @set ALPHA

LPUSH %list [new{k}]
RPUSH %list [new{k}]
RPUSH out {value}
LPUSHX %list new
RPUSHX %list new
LPOP %list
RPOP %list
LPOP !list {h}
APART BLPOP %list 0
APART BRPOP %list 0
LMPOP 1 %list LEFT
APART BLMPOP 0 1 %list RIGHT
LMOVE @list @list LEFT RIGHT
APART BLMOVE %list out LEFT RIGHT 0
RPOPLPUSH %list out
APART BRPOPLPUSH @list @list 0
LLEN @list
LINDEX @list {e}
LSET @list {e} new
LRANGE @list 0 9
LRANGE @list 0 -1
LRANGE @numbers 0 -1
LPOS @list m{e}
LPOS @list m{e} RANK -1
LPOS @numbers -1
LINSERT %list BEFORE m{e} new
LREM %list 1 m{j}
LREM @list 0 none
LTRIM %list 1 -1
LTRIM !list 0 4

HSET @hash m{e} new
HSET %hash [new{k} value]
HSET out field {value}
HMSET %hash [new{k} value]
HSETNX %hash new{i} value
HGET @hash m{e}
HMGET @hash [m{k}]
HEXISTS @hash m{e}
HSTRLEN @hash m{e}
HLEN @hash
HGETALL @hash
HGETALL @volatile
HKEYS @hash
HVALS @hash
HINCRBY @hash m{e} 1
HINCRBYFLOAT @hash m{e} 0.25
HDEL %hash m{j}
HRANDFIELD @hash
HRANDFIELD @hash {h} WITHVALUES
HRANDFIELD @hash -100
HSCAN @hash 0 COUNT 100
HSCAN @hash 0 COUNT 1000 MATCH *7
HEXPIRE %hash 1000 FIELDS 1 m{j}
HPEXPIRE @volatile 1000000 FIELDS {m} [m{k}]
HEXPIREAT @volatile 4000000000 FIELDS 1 m{e}
HPEXPIREAT @volatile 4000000000000 FIELDS 1 m{e}
HPERSIST %volatile FIELDS 1 m{j}
HTTL @volatile FIELDS {m} [m{k}]
HPTTL @volatile FIELDS 1 m{e}
HEXPIRETIME @volatile FIELDS 1 m{e}
HPEXPIRETIME @volatile FIELDS 1 m{e}
HGETEX @volatile EX 1000 FIELDS 1 m{e}
HSETEX %volatile EX 1000 FIELDS {m} [new{k} value]
HGETDEL %hash FIELDS 1 m{j}

SADD %set [new{k}]
SADD %integers [-1{k}]
SREM %set m{j}
SMOVE %set out m{j}
SPOP %set
SPOP !set {h}
SCARD @set
SISMEMBER @set m{e}
SMISMEMBER @set [m{k}]
SMEMBERS @set
SMEMBERS @integers
SRANDMEMBER @set
SRANDMEMBER @set {h}
SRANDMEMBER @set -100
SSCAN @set 0 COUNT 100
SINTER @set @set2
SINTER @integers @integers2
SINTERCARD 2 @set @set2
SINTERSTORE out @set @set2
SUNION @set @set2
SUNION @integers @integers2
SUNIONSTORE out @set @set2
SDIFF @set @set2
SDIFFSTORE out @set @set2

ZADD %zset [{k} new{k}]
ZADD @zset {i} m{e}
ZINCRBY @zset 2.5 m{e}
ZREM %zset m{j}
ZCARD @zset
ZSCORE @zset m{e}
ZMSCORE @zset [m{k}]
ZRANK @zset m{e}
ZREVRANK @zset m{e} WITHSCORE
ZCOUNT @zset 2 {h}
ZLEXCOUNT @names (m2 (m7
ZRANGE @zset 0 -1
ZRANGE @zset 0 -1 WITHSCORES
ZRANGE @zset {e} +inf BYSCORE LIMIT 0 10
ZREVRANGE @zset 0 9 WITHSCORES
ZRANGEBYSCORE @zset -inf +inf LIMIT {h} 10
ZREVRANGEBYSCORE @zset {h} 0
ZRANGEBYLEX @names (m2 (m7
ZREVRANGEBYLEX @names + - LIMIT 0 10
ZRANGESTORE out @zset 0 -1
ZREMRANGEBYRANK %zset 0 0
ZREMRANGEBYRANK !zset 0 {h}
ZREMRANGEBYSCORE !zset 0 {h}
ZREMRANGEBYLEX !names (m2 (m7
ZPOPMIN %zset
ZPOPMAX %zset
ZPOPMIN !zset {h}
APART BZPOPMIN %zset 0
APART BZPOPMAX %zset 0
ZMPOP 1 %zset MIN
APART BZMPOP 0 1 %zset MAX
ZRANDMEMBER @zset
ZRANDMEMBER @zset {h} WITHSCORES
ZSCAN @zset 0 COUNT 100
ZINTER 2 @zset @zset2 WITHSCORES
ZINTERCARD 2 @zset @zset2
ZINTERSTORE out 2 @zset @set2
ZUNION 2 @zset @zset2
ZUNIONSTORE out 2 @zset @zset2 WEIGHTS 1 2
ZDIFF 2 @zset @zset2
ZDIFFSTORE out 2 @zset @zset2

GEOADD %geo [13.{k} 52.{k} new{k}]
GEODIST @geo m0 m{e}
GEOHASH @geo [m{k}]
GEOPOS @geo [m{k}]
GEOSEARCH @geo FROMMEMBER m5 BYRADIUS 20 km ASC WITHDIST WITHCOORD
GEOSEARCH @geo FROMLONLAT 13.1 52.1 BYBOX 40 40 km COUNT 10
GEOSEARCHSTORE out @geo FROMMEMBER m5 BYRADIUS 20 km
GEORADIUS @geo 13.1 52.1 20 km
GEORADIUS @geo 13.1 52.1 200 km
GEORADIUS_RO @geo 13.1 52.1 20 km COUNT 5 ANY
GEORADIUSBYMEMBER @geo m5 2 km
GEORADIUSBYMEMBER_RO @geo m5 20 km WITHHASH

XADD @stream * [field{k} value]
XADD @stream MAXLEN {n} * field value
XADD @stream MAXLEN ~ {n} * field value
XADD @stream IDMP producer id{i} * field value
XLEN @stream
XRANGE @stream - +
XRANGE @stream {e} + COUNT 1
XREVRANGE @stream + -
XREVRANGE @stream + - COUNT 1
XREAD COUNT 100 STREAMS @stream {e}
XDEL %stream {j}-1
XDELEX %stream ACKED IDS 1 {j}-1
XTRIM %stream MINID {j}
XTRIM !stream MAXLEN {h}
XTRIM !stream MAXLEN {h} DELREF
XTRIM @stream MAXLEN 1 ACKED
XCFGSET @stream IDMP-DURATION 100
XINFO STREAM @stream
XINFO STREAM @stream FULL
XINFO GROUPS @stream
XINFO CONSUMERS @stream group
XGROUP CREATE %stream new{i} 0
XGROUP CREATECONSUMER %stream group new{i}
XGROUP SETID @stream group {e}
XGROUP DELCONSUMER !stream group reader
XGROUP DESTROY !stream group
XREADGROUP GROUP unread reader COUNT 1 STREAMS %stream >
XREADGROUP GROUP unread reader STREAMS !stream >
XREADGROUP GROUP group reader COUNT 100 STREAMS @stream 0
XREADGROUP GROUP group other COUNT 1 CLAIM 0 STREAMS @pending >
XREADGROUP GROUP group other COUNT 100 CLAIM 0 STREAMS @pending >
XREADGROUP GROUP group other COUNT 1 CLAIM 100000000 STREAMS @pending >
XACK %stream group {j}-1
XACKDEL %stream group IDS 1 {j}-1
XNACK %stream group FAIL IDS 1 {j}-1
XCLAIM @pending group other 0 {e}-1
XAUTOCLAIM @pending group other 0 {e} COUNT 10
XAUTOCLAIM @pending group other 100000000 0
XPENDING @pending group
XPENDING @pending group - + 100
XPENDING @pending group - + 100 reader
XPENDING @pending group IDLE 100000000 - + 10
XPENDING @pending group IDLE 100000000 - + 10 reader

ARSET @array {e} [new{k}]
ARMSET %array [{k} new]
ARINSERT %array [new{k}]
ARRING out {n} [new{k}]
ARSEEK @array {e}
ARNEXT @array
ARGET @array {e}
ARMGET @array [{k}]
ARGETRANGE @array 0 {n}
ARSCAN @array 0 {n}
ARLASTITEMS @array {h}
ARLEN @array
ARCOUNT @array
ARINFO @array
ARINFO @array FULL
AROP @array 0 {n} SUM
AROP @array 0 {n} XOR
AROP @array 0 {n} USED
AROP @array 0 {n} MATCH 3
ARGREP @array 0 {n} MATCH 77
ARGREP @array 0 {n} RE ^7+$
ARDEL %array {j}
ARDELRANGE !array 0 {h}

BF.ADD filter new{i}
BF.MADD filter [new{k}]
BF.INSERT filter ITEMS [new{k}]
BF.MADD filter [new{k}] ; BF.EXISTS filter new{i}
BF.MADD filter [new{k}] ; BF.MEXISTS filter [new{k}]
BF.ADD filter a ; BF.CARD filter
BF.ADD filter a ; BF.INFO filter
BF.RESERVE filter 0.01 {n} ; BF.SCANDUMP filter 1

JSON.GET @json
JSON.MGET @json @json2 $.number
JSON.RESP @json
JSON.TYPE @json $.list
JSON.DEBUG MEMORY @json
JSON.SET @json $.map.m{e} 1
JSON.MSET @json $.number 1 @json2 $.number 2
JSON.MERGE @json $.map.m{e} 1
JSON.DEL %json $.map.m{j}
JSON.FORGET %json $.map.m{j}
JSON.CLEAR !json $.list
JSON.TOGGLE @json $.flag
JSON.NUMINCRBY @json $.number 1
JSON.NUMMULTBY @json $.number 1
JSON.STRAPPEND %json $.text "a"
JSON.STRLEN @json $.text
JSON.OBJKEYS @json $.map
JSON.OBJLEN @json $.map
JSON.ARRAPPEND %json $.list 1
JSON.ARRINSERT %json $.list 0 1
JSON.ARRINDEX @json $.list {e}
JSON.ARRLEN @json $.list
JSON.ARRPOP %json $.list
JSON.ARRTRIM %json $.list 1 -1
"""

CASES = [(line, size) for text, sizes in ((UNSIZED, [SMALL]), (SIZED, [SMALL, LARGE]))
         for line in text.splitlines() if line for size in sizes]
