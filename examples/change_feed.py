#!/usr/bin/python3
"""Records each change of a hash in a stream, within the transaction of the change (docs/develop/recipes.md).

    change_feed.py change ITEM=AMOUNT...    adds each amount to the stock of its item
    change_feed.py follow [ID]              prints all changes, or those after ID, until it is interrupted
"""

import os
import signal
import sys

import redis

r = redis.Redis.from_url(os.getenv("REDIS_URL", "redis://127.0.0.1:7000"), socket_timeout=10, decode_responses=True)


def change(item: str, amount: int) -> None:
    transaction = r.pipeline()
    transaction.hincrby("stock", item, amount)
    transaction.xadd("{stock}:changes", {"item": item, "amount": amount})
    transaction.execute()


def follow(last_id: str = "0") -> None:
    while True:
        for _, entries in r.xread({"{stock}:changes": last_id}, count=100, block=1000):
            for last_id, entry in entries:
                print(last_id, entry["item"], entry["amount"], flush=True)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Ctrl-C ends the program at once, as a crash would.
    match sys.argv[1:]:
        case ["change", *changes]:
            for item, amount in (word.split("=") for word in changes):
                change(item, int(amount))
        case ["follow"]:
            follow()
        case ["follow", last_id]:
            follow(last_id)
        case _:
            sys.exit(__doc__)
