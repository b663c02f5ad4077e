<?php
// The driver for phpredis. Its RedisSentinel only queries, and its RedisCluster never switches to a node that was not a
// master before.
require __DIR__ . '/work.php';

function connected(string $host, int $port, float $limit = 0.5): Redis
{
    $client = new Redis();
    $client->connect($host, $port, $limit, null, 0, $limit);
    return $client;
}

function leader(array $ports): Redis
{
    foreach ($ports as $port) {
        try {
            $address = (new RedisSentinel('127.0.0.1', $port, 0.5, null, 0, 0.5))->getMasterAddrByName('mymaster');
        } catch (RedisException) {
            continue;
        }
        if ($address) {
            return connected($address[0], $address[1]);
        }
    }
    throw new Exception('no node knows a leader');
}

$cluster = fn () => new RedisCluster(null, array_map(fn ($port) => "127.0.0.1:$port", $ports), 0.5, 0.5);
work([
    'default' => fn () => connected('127.0.0.1', $ports[0], 0),
    'plain' => fn () => connected('127.0.0.1', $ports[0], 10),
    'cluster' => $cluster,
    'lasting' => $cluster,
    'sentinel' => fn () => leader($ports),
]);
