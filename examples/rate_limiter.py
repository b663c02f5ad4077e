#!/usr/bin/python3
"""Allows each user three requests an hour (docs/develop/recipes.md).

    rate_limiter.py USER...    makes one request for each name
"""

import os
import sys

import redis

r = redis.Redis.from_url(os.getenv("REDIS_URL", "redis://127.0.0.1:7000"), socket_timeout=10)


def allow(user: str, limit: int = 3, window_s: int = 3600) -> bool:
    transaction = r.pipeline()
    transaction.set(f"requests:{user}", 0, nx=True, ex=window_s)
    transaction.incr(f"requests:{user}")
    count: int = transaction.execute()[1]
    return count <= limit


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    for user in sys.argv[1:]:
        print(user, "allowed" if allow(user) else "denied")
