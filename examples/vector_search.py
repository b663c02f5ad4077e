#!/usr/bin/python3
"""Stores colors as vectors, and searches them by distance (docs/develop/recipes.md).

    vector_search.py RED GREEN BLUE    prints the three nearest colors; each value is from 0 to 255
"""

import os
import struct
import sys
from collections.abc import Sequence

import redis

COLORS = {"black": (0, 0, 0), "white": (255, 255, 255), "red": (255, 0, 0), "green": (0, 128, 0), "blue": (0, 0, 255),
          "orange": (255, 165, 0), "gold": (255, 215, 0), "coral": (255, 127, 80), "purple": (128, 0, 128)}

r = redis.Redis.from_url(os.getenv("REDIS_URL", "redis://127.0.0.1:7000"), socket_timeout=10, decode_responses=True)


def create_index() -> None:
    r.execute_command("FT.CREATE colors PREFIX 1 color: SCHEMA rgb VECTOR HNSW 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2")


def store(name: str, rgb: Sequence[float]) -> None:
    r.hset(f"color:{name}", "rgb", struct.pack("<3f", *rgb))


def nearest(rgb: Sequence[float]) -> list[str]:
    _, *keys = r.execute_command("FT.SEARCH", "colors", "*=>[KNN 3 @rgb $wanted AS distance]", "NOCONTENT",
                                 "SORTBY", "distance", "PARAMS", 2, "wanted", struct.pack("<3f", *rgb), "DIALECT", 2)
    return [key.removeprefix("color:") for key in keys]


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    if "colors" not in r.execute_command("FT._LIST"):
        create_index()
    for name, rgb in COLORS.items():
        store(name, rgb)
    print(*nearest([float(value) for value in sys.argv[1:]]))
