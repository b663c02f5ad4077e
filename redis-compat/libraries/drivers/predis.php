<?php
// The driver for predis, which forgets each node that it fails to reach and so eventually knows none.
require 'Predis/autoload.php';
require __DIR__ . '/work.php';

$limits = ['timeout' => 0.5, 'read_write_timeout' => 0.5];
$nodes = array_map(fn ($port) => ['host' => '127.0.0.1', 'port' => $port] + $limits, $ports);
$sentinel = ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => $limits];

work([
    'default' => fn () => new Predis\Client(array_diff_key($nodes[0], $limits)),
    'plain' => fn () => new Predis\Client(['read_write_timeout' => 10] + $nodes[0]),
    'cluster' => fn () => new Predis\Client($nodes, ['cluster' => 'redis', 'parameters' => $limits]),
    'sentinel' => fn () => new Predis\Client($nodes, $sentinel),
]);
