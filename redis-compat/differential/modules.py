#!/usr/bin/env python3
"""Compares redraft with a Redis that has the search and Bloom modules, and records that Redis's answers.

    modules.py --redis PATH --module PATH --module PATH [--first N] [--seeds N] [--record]

test_modules.py replays the recording, so it needs no modules.
"""

import argparse
import contextlib
import gzip
import json
import math
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from cluster import Cluster, RedisServer  # noqa: E402
from module_grammar import Generator, Step  # noqa: E402
from resp import Connection, Reply  # noqa: E402

RECORDING = Path(__file__).with_name("modules.jsonl.gz")
STEPS_PER_SEED = 300
PAGES_MAX = 100
# Redis refuses some commands that redraft answers. docs/reference/differences.md lists them under "Accepted input".
ACCEPTED_ONLY_HERE = re.compile(r"Syntax error|not loaded nor in pipeline|Invalid numeric range")


def plain(reply: Reply) -> Any:
    """Returns the reply as JSON values. A map becomes a list of names and values, as in RESP2."""
    if isinstance(reply.value, list):
        return [plain(item) for item in reply.value]
    if not isinstance(reply.value, bytes):
        return None
    text = reply.value.decode("latin-1")
    return {"error": text} if reply.is_error else text


def pairs(items: list[Any]) -> dict[str, Any]:
    return dict(zip(items[::2], items[1::2]))


def fields(items: list[Any], sorts_lists: bool = False) -> dict[str, Any]:
    """The order of fields, the order in TOLIST and the sign of a NaN are not compared."""
    def normal(value: Any) -> Any:
        if isinstance(value, list):
            return sorted(map(normal, value), key=str) if sorts_lists else [normal(item) for item in value]
        return value and re.sub("-+nan", "nan", value)

    return {name: normal(value) for name, value in pairs(items).items()}


def search_result(step: Step, reply: list[Any]) -> dict[str, Any]:
    if step.protocol == 3:
        total, rows = pairs(reply)["total_results"], [pairs(row) for row in pairs(reply)["results"]]
    else:
        parts = [name for name, is_sent in (
            ("id", True), ("score", "WITHSCORES" in step.words), ("sortkey", "WITHSORTKEYS" in step.words),
            ("extra_attributes", "NOCONTENT" not in step.words)) if is_sent]
        total, rows = reply[0], [dict(zip(parts, reply[i:])) for i in range(1, len(reply), len(parts))]
    for row in rows:
        row.pop("values", None)
        if "score" in row:
            row["score"] = float(row["score"])
        if "extra_attributes" in row:
            row["extra_attributes"] = fields(row["extra_attributes"])
    if step.check == "hits":
        return {"total": total, "hits": dict(sorted((row["id"], row.get("score", 0)) for row in rows))}
    return {"total": total, "rows": rows}


def aggregate_result(step: Step, reply: Any, connection: Connection) -> dict[str, Any]:
    """Reads all pages of a cursor. Redis's total depends on how far its pipeline has run, so it is left out."""
    rows: list[dict[str, Any]] = []
    pages: list[int] = []
    while len(pages) < PAGES_MAX:
        if isinstance(reply, dict):
            return reply
        page, cursor = reply if "WITHCURSOR" in step.words else (reply, "0")
        found = page[1:] if step.protocol == 2 else [pairs(row)["extra_attributes"] for row in pairs(page)["results"]]
        rows += [fields(row, "TOLIST" in step.words) for row in found]
        pages.append(len(found))
        if cursor == "0":
            break
        reply = plain(connection.call("FT.CURSOR", "READ", step.words[1], cursor))
    if step.check == "sizes":
        return {"pages": pages}
    if step.check == "rows":
        rows.sort(key=lambda row: json.dumps(row, sort_keys=True))
    return {"pages": pages, "rows": rows}


class Server:
    """Runs steps, and returns the part of each answer that the step's check compares.

    exact     the bytes of the reply
    value     the reply, but not the text of an error
    hits      the total of a search, and its keys and scores in any order
    page      the total of a search, and its rows in order
    sequence  the sizes of an aggregation's pages, and its rows in order
    rows      the same in any order
    sizes     only the sizes
    """

    def __init__(self, port: int) -> None:
        self.connections = {protocol: Connection(port, protocol=protocol) for protocol in (2, 3)}

    def close(self) -> None:
        for connection in self.connections.values():
            connection.close()

    def answer(self, step: Step) -> Any:
        connection = self.connections[step.protocol]
        reply = connection.call(*(word.encode("latin-1") for word in step.words))
        if step.check == "exact":
            return reply.raw.decode("latin-1")
        if step.check == "value" or reply.is_error:
            return plain(reply)
        if step.check in ("hits", "page"):
            return search_result(step, plain(reply))
        return aggregate_result(step, plain(reply), connection)


def agree(expected: Any, actual: Any) -> bool:
    """Errors agree whatever their texts. Scores are the only floats, and Redis computes them in single precision."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        return expected.keys() == actual.keys() and (
            "error" in expected or all(agree(value, actual[name]) for name, value in expected.items()))
    if isinstance(expected, list) and isinstance(actual, list):
        return len(expected) == len(actual) and all(map(agree, expected, actual))
    if isinstance(expected, float) and isinstance(actual, float):
        return math.isclose(expected, actual, rel_tol=1e-5, abs_tol=1e-9)
    return bool(expected == actual)


def differences(server: Server, answers: Iterable[tuple[Step, Any]]) -> Iterator[str]:
    for step, expected in answers:
        actual = server.answer(step)
        if not agree(expected, actual):
            yield f"RESP{step.protocol} {step.words}\n  Redis:   {expected!r}\n  redraft: {actual!r}"


def answers_of(redis: Server, steps: Iterable[Step]) -> Iterator[tuple[Step, Any]]:
    for step in steps:
        answer = redis.answer(step)
        if not (isinstance(answer, dict) and ACCEPTED_ONLY_HERE.search(answer.get("error", ""))):
            yield step, answer


def recorded_answers() -> list[tuple[Step, Any]]:
    with gzip.open(RECORDING, "rt") as file:
        return [(Step(*step), answer) for step, answer in map(json.loads, file)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--redis", required=True, type=Path, help="a redis-server of version 8")
    parser.add_argument("--module", required=True, type=Path, action="append", help="a module for it to load")
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, default=8)
    parser.add_argument("--record", action="store_true", help=f"rewrite {RECORDING.name} if nothing differs")
    options = parser.parse_args()
    # With its default policy, Redis returns the rows before an error in an expression as if they were all.
    settings = [word for module in options.module for word in ("--loadmodule", module.resolve())]
    settings += ["--search-on-timeout", "fail", "--search-timeout", "60000"]
    lines = []
    count = 0
    with RedisServer(*settings, program=options.redis.resolve()) as real, Cluster(1) as cluster, \
            contextlib.closing(Server(real.port)) as redis, \
            contextlib.closing(Server(cluster.wait_leader().port)) as ours:
        for seed in range(options.first, options.first + options.seeds):
            answers = list(answers_of(redis, Generator(seed).steps(STEPS_PER_SEED)))
            lines += [json.dumps(pair, separators=(",", ":")) + "\n" for pair in answers]
            for difference in differences(ours, answers):
                count += 1
                print(f"seed {seed}: {difference}")
    print(f"{count} of {len(lines)} answers differ")
    if options.record and count == 0:
        RECORDING.write_bytes(gzip.compress("".join(lines).encode(), mtime=0))
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
