#!/usr/bin/python3
"""A first program with redis-py (docs/develop/connect.md)."""

import redis

r = redis.Redis(host="127.0.0.1", port=7000, socket_timeout=10)
print("visits:", r.incr("visits"))
