"""The driver for redis-py."""

import sys
import time

from redis import Redis
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisError
from redis.sentinel import Sentinel

way, key, *ports = sys.argv[1:]
nodes = [("127.0.0.1", int(port)) for port in ports]
limits = {"socket_timeout": 0.5}


def connect():
    if way == "default":
        return Redis(*nodes[0])
    if way == "plain":
        return Redis(*nodes[0], socket_timeout=10)
    if way == "cluster":  # it tries an unresponsive node five times
        return RedisCluster(startup_nodes=[ClusterNode(*node) for node in nodes], socket_timeout=0.2)
    return Sentinel(nodes, sentinel_kwargs=limits, **limits).master_for("mymaster")


client, number = None, 0
while True:
    number += 1
    try:
        client = client or connect()
        client.rpush(key, number)
        print(number, flush=True)
    except Exception as error:
        print(number, repr(error), flush=True)
        if not isinstance(error, RedisError):  # RedisCluster 4.3 cannot recover from such an error
            client = None
    time.sleep(0.02)
