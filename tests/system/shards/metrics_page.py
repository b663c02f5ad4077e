"""The metrics that only the nodes of a sharded cluster export."""

from cluster import free_ports
from http_port import get
from shards.sharded import Sharded


def shard_metrics_page():
    with Sharded(1) as cluster:
        port, = free_ports(1)
        node, = cluster.add_shard(1, "--http-port", port)
        node.http_port = port
        return get(node, "/metrics")[1]
