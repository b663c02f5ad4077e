"""The parts of `report`. Each runs benchmarks of this folder, and returns Markdown by the name of its block in a page.

The loads are sized so that all parts together take about a quarter of an hour on two cores.
"""

import os
import platform
import re
import subprocess
import tempfile
import textwrap
import types
from collections.abc import Callable, Iterable, Sequence
from importlib.machinery import SourceFileLoader
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

import costs
from cluster import SERVER, Growing

Blocks = dict[str, str]
REDRAFT, REDIS = "redraft x3", "redis always"
# The cells of `compare` that the page shows, with their titles there.
CELLS = {
    "SET c=1 P=1": "SET", "SET c=50 P=1": "SET", "SET c=200 P=1": "SET", "SET c=50 P=16": "SET",
    "SET 1 KB c=50 P=16": "SET of 1 KB", "GET c=1 P=1": "GET", "GET c=1 P=1, lease": "GET with `read-mode lease`",
    "GET c=50 P=1": "GET", "GET c=50 P=16": "GET", "own client 1:1 c=50 P=16": "SET and GET, 1:1",
}


class Effort(NamedTuple):
    smoke: bool

    def rounds(self, count: int) -> int:
        return 1 if self.smoke else count

    def size(self, count: int) -> int:
        return count // 50 if self.smoke else count


def benchmark(name: str) -> Any:
    """Imports a script of this folder. The scripts have no suffix, so `import` does not find them."""
    module = types.ModuleType(f"bench_{name}")
    module.__file__ = str(Path(__file__).with_name(name))
    SourceFileLoader(module.__name__, module.__file__).exec_module(module)
    return module


def table(titles: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    head, *body = ("| " + " | ".join(map(str, row)) + " |" for row in (titles, *rows))
    return "\n".join([head, "|" + "---|" * len(titles), *body])


def paragraph(text: str) -> str:
    return textwrap.fill(text, 120, break_on_hyphens=False)


def rounded(value: float) -> str:
    """Keeps three significant digits."""
    value = float(f"{value:.3g}")
    return f"{value:,.0f}" if value >= 100 else f"{value:g}"


def output(*words: object) -> str:
    return subprocess.run([str(word) for word in words], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def describe_setup() -> dict[str, str]:
    redraft, redis = (dict(re.findall(r"(\w+)=(\S+)", text)) | {"name": text.split()[0]}
                      for text in (output(SERVER, "--version"), output("redis-server", "--version")))
    return {
        "Release": f"{redraft['v']}, commit {redraft['commit']}",
        "Compared with": f"{redis['name']} {redis['v']}",
        "CPU": costs.cpu_model(),
        "Cores": str(len(os.sched_getaffinity(0))),
        "Memory": f"{os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2**30:.0f} GiB",
        "Kernel": f"Linux {re.split('[-+]', platform.release())[0]}, {platform.machine()}",
        "File system": output("findmnt", "-n", "-o", "FSTYPE", "--target", tempfile.gettempdir()).split()[-1],
    }


def setup(_: Effort) -> Blocks:
    sync = ("Median time to write and sync 4 KiB", f"{costs.sync_ms()[0]:.2f} ms")
    return {"setup": table(("Subject", "In this run"), [*describe_setup().items(), sync])}


def paired_rounds(compare: Any, cells: list[Any], effort: Effort, rounds: int, round_s: float) -> dict[str, Any]:
    """Returns the results of `compare`. A short first round finds the requests that fill `round_s` seconds."""
    def run(share: float, count: int) -> dict[str, Any]:
        scaled = [(*cell[:-1], int(cell[-1] * share)) for cell in cells]
        results: dict[str, Any] = {cell[0]: {REDRAFT: [], REDIS: []} for cell in cells}
        for number in range(count):
            compare.run_round((REDRAFT, REDIS) if number % 2 else (REDIS, REDRAFT), scaled, 1, results, False)
        return results

    trial = run(0.01 if effort.smoke else 0.05, 1)
    full_round_s = sum(cell[-1] / side[0]["rate"] for cell in cells for side in trial[cell[0]].values())
    return trial if effort.smoke else run(round_s / full_round_s, rounds)


def against_redis(compare: Any, result: dict[str, Any]) -> tuple[str, str, str]:
    """Returns redraft's rate, the median ratio to Redis's, and the range of the ratios."""
    ratios = compare.ratios_of(result, "rate")
    return (rounded(median(one["rate"] for one in result[REDRAFT])), f"{median(ratios):.2f}",
            f"{min(ratios):.2f} to {max(ratios):.2f}")


def leader_cpu(result: dict[str, Any]) -> tuple[str, str]:
    """Returns the leader's CPU time per command, and its median ratio to Redis's."""
    ours, theirs = ([sum(us for thread, us in one["threads"].items() if thread.startswith("leader ")) for one in side]
                    for side in (result[REDRAFT], result[REDIS]))
    ratios = [one / other for one, other in zip(ours, theirs) if other] or [0.0]
    return f"{rounded(median(ours))} µs", f"{median(ratios):.2f}"


def throughput(effort: Effort) -> Blocks:
    compare = benchmark("compare")
    cells = {cell[0]: cell for cell in compare.CELLS if cell[0] in CELLS}
    results = paired_rounds(compare, list(cells.values()), effort, 7, 10)
    figures = {name: against_redis(compare, result) for name, result in results.items()}
    rows = [(title, *cells[name][3:5], *figures[name], *leader_cpu(results[name])) for name, title in CELLS.items()]
    return {"throughput": table(("Command", "Clients", "Pipeline", "Per second", "Relative to Redis", "Range",
                                 "Leader's CPU time", "Relative to Redis"), rows)}


def types_of_data(effort: Effort) -> Blocks:
    compare = benchmark("compare")
    results = paired_rounds(compare, compare.FAMILIES, effort, 3, 7)
    rows = [(name, *against_redis(compare, result)) for name, result in results.items()]
    return {"types": table(("Command", "Per second", "Relative to Redis", "Range"), rows)}


def proxy(effort: Effort) -> Blocks:
    results = list(benchmark("proxy").rates(effort.rounds(7), 50 if effort.smoke else 1))
    rows = [(one.title, one.pipeline, rounded(one.per_second), f"{one.to_redis:.2f}", f"{one.cpu_to_redis:.2f}")
            for one in results]
    facts = describe_setup()
    summary = table(("Command", "Rate relative to Redis"),
                    [(one.title + (f" in pipelines of {one.pipeline}" if one.pipeline > 1 else ""),
                      f"{one.to_redis:.2f}") for one in results[:4]])
    return {"proxy": table(("Command", "Pipeline", "Per second", "Relative to Redis",
                            "Leader's CPU time relative to Redis"), rows),
            "throughput summary": paragraph(
                f"Three nodes, a standalone proxy and 50 clients share {facts['Cores']} cores here, and are compared "
                f"with one {facts['Compared with']} with `appendfsync always`.") + "\n\n" + summary}


def mixed_pipelines(effort: Effort) -> Blocks:
    rows = [(title, f"{rounded(ms)} ms", f"{share:.1f}", f"{entries:,.0f}")
            for title, ms, share, entries in benchmark("proxy").mixed(effort.rounds(7), effort.size(1_000))]
    return {"mixed pipelines": table(("Pair", "Time", "Relative to Redis's time", "Log entries"), rows)}


def zones(effort: Effort) -> Blocks:
    text = output(Path(__file__).with_name("zones"), "--repeats", effort.rounds(7))
    return {"zones": text[text.index("|"):]}  # the progress of a build may precede the table


def idle_proxies(effort: Effort) -> Blocks:
    idle, blocked, resident = benchmark("proxy").idle(effort.size(100), 0.1 if effort.smoke else 5)
    return {"idle proxies": paragraph(
        f"A hundred proxies with one idle client each add {idle * 100:.1f} % of a core to the leader, and "
        f"{blocked * 100:.1f} % while those clients wait in BLPOP. An idle proxy has {resident / 1e6:.0f} MB resident, "
        "most of which is the shared code of the program and its libraries.")}


def queues(effort: Effort) -> Blocks:
    rows = [(library, rounded(ours), rounded(theirs), f"{share:.2f}")
            for library, ours, theirs, share in benchmark("proxy").queues(effort.rounds(3), effort.size(5_000))]
    return {"queues": table(("Library", "Jobs per second", "With Redis", "Ratio"), rows)}


def latency(effort: Effort) -> Blocks:
    results = benchmark("proxy").latency(0.2 if effort.smoke else 8, effort.size(500_000))
    rows = [(name, "yes" if with_snapshots else "no", *(f"{rounded(ms)} ms" for ms in times))
            for name, with_snapshots, times in results]
    return {"latency": table(("Server", "Snapshots", "Median", "p99", "p99.9"), rows)}


def tls(effort: Effort) -> Blocks:
    script = benchmark("tls")
    with script.new_authority() as authority:
        rows = [(command, name, f"{plain:.1f} µs", f"{secure:.1f} µs")
                for command, name, plain, secure in script.compare(authority, effort.size(300_000))]
    return {"tls": table(("Command", "Server", "Without TLS", "With TLS"), rows)}


def instructions(effort: Effort) -> Blocks:
    counts = benchmark("instructions").count(SERVER, None, False, effort.size(80_000), effort.size(100_000))
    rows = [(mode.upper(), rounded(nodes[0]), rounded(sum(nodes))) for mode, nodes in counts.items()]
    return {"instructions": table(("Command", "On the leader", "On all three nodes"), rows)}


def failover(effort: Effort) -> Blocks:
    script = benchmark("failover")
    kills = script.kill(effort.rounds(10))
    [transfers] = script.hand_over(effort.rounds(5)).values()
    times = {**kills, "SIGTERM to the leader": transfers, **script.silent(effort.rounds(7)),
             **script.partition(effort.rounds(5)),
             "kill -9, for 50 busy clients among 5,000 at a follower's TLS proxy port": [
                 seconds * 1000 for seconds in benchmark("proxy").crash(effort.rounds(7), effort.size(5_000))]}
    rows = [(name, len(values), f"{rounded(median(values))} ms", f"{rounded(max(values))} ms")
            for name, values in times.items()]
    return {"failover": table(("Failure", "Rounds", "Median", "Maximum"), rows),
            "failover summary": f"When the leader is killed, writes resume after a median of {rows[0][2]}."}


def memory(effort: Effort) -> Blocks:
    script, count = benchmark("memory"), effort.size(1_000_000)
    strings = benchmark("compare").memory(count)
    sizes = {"Key of 16 bytes with a string of 100": (strings[REDRAFT], strings["redis none"])}
    for name in ("hash of 100", "set of 100", "sorted set of 100", "list of 100"):
        commands = script.CASES[name][0]
        sizes[f"Element in a {name}"] = (script.of_redraft(commands(count))[1] / count,
                                         script.of_redis(commands(count))[1] / count)
    rows = [(name, f"{ours:.0f}", f"{theirs:.0f}") for name, (ours, theirs) in sizes.items()]
    return {"memory": table(("Item", "Bytes on each node", "Bytes in Redis"), rows)}


def large_data(effort: Effort) -> Blocks:
    script, keys = benchmark("scale"), effort.size(2_000_000)
    with Growing(3, short_timeout=True) as cluster:
        run = script.Run(cluster, keys, 100)
        run.load()
        run.restart("restart of a follower after kill -9")
        run.backup()
        run.join()
    rows = [(name.capitalize(), f"{seconds:.1f} s", f"{rounded(p99)} ms" if p99 else "")
            for name, (seconds, p99) in run.results.items()]
    return {"large data": table((f"With {keys:,} keys", "Duration", "p99 of ten writing clients"), rows)}


def distance(effort: Effort) -> Blocks:
    script, rows = benchmark("distance"), []
    for round_trip_ms in (2, 20):
        with script.distant_cluster(SERVER, round_trip_ms) as cluster:
            leader, follower = cluster.wait_leader(), cluster.followers()[0]
            script.warm_up(leader, round_trip_ms)
            for clients in (1, 50):
                times = [script.median_ms(node.port, mode, clients, round_trip_ms, 50 if effort.smoke else 500)
                         for node, mode in ((leader, "set"), (leader, "get"), (follower, "get"))]
                rows.append((f"{round_trip_ms} ms", clients, *(f"{ms:.1f} ms" for ms in times)))
    return {"distance": table(("Round trip", "Clients", "SET", "GET", "GET on a follower"), rows)}


def shard_costs(effort: Effort) -> Blocks:
    script, rows = benchmark("shards"), []
    for count in (1, 2, 4):
        with script.Sharded(count, 3, short_timeout=True) as cluster:
            times = [script.cpu_us_per_command(cluster, mode, 200 // count, pipeline, 100_000, effort.size(requests))
                     for mode, pipeline, requests in (("set", 1, 50_000), ("set", 16, 200_000), ("get", 1, 50_000))]
        rows.append((count, *(f"{us:.1f} µs" for us in times)))
    return {"shard costs": table(("Shards", "SET", "SET in pipelines of 16", "GET"), rows)}


def shard_operations(effort: Effort) -> Blocks:
    script, rounds, keys = benchmark("shards"), effort.rounds(3), effort.size(300_000)
    rows = [(f"{several} on three shards, one client", f"{slow:.2f} ms, or {slow / fast:.1f} times a {single}")
            for several, single, slow, fast in script.cross(rounds, effort.size(500))]
    rows += [(f"`redis-cli --pipe` at the proxy port of three shards, `proxy-pipeline-order {order}`",
              f"{proxied / direct:.2f} times the rate at the leader of one shard")
             for order, proxied, direct in script.pipe(keys // 3, rounds)]
    with script.full_and_empty_shard() as cluster:
        moves = script.measure_moves(*cluster.leaders(), keys, 1)
    rows += [(f"Moving {keys:,} keys with `slot-migration-rate 0`",
              f"{rounded(moves.idle_rate)} keys per second, or {rounded(moves.loaded_rate)} beside 50 writing clients"),
             ("SETs during that move",
              f"{moves.p99_ratio:.1f} times the usual p99 latency, at most {moves.longest_ms:.0f} ms, and "
              f"{moves.errors:.0f} errors")]
    return {"shard operations": table(("Operation", "Result"), rows)}


def documents(effort: Effort) -> Blocks:
    script, vectors = benchmark("documents"), effort.size(50_000)
    rows = [(name, baseline, f"{single:.2f}", f"{pipelined:.2f}")
            for name, baseline, single, pipelined in script.relative_rates(effort.rounds(3), effort.size(16_000))]
    return {"documents": table(("Command", "Relative to", "No pipeline", "Pipelines of 16"), rows),
            "vectors": paragraph(f"On a single node, a KNN query over {vectors:,} random FLOAT32 vectors of 768 "
                                 f"dimensions takes {rounded(script.knn_ms(vectors, 30))} ms.")}


PARTS: dict[str, Callable[[Effort], Blocks]] = {part.__name__: part for part in (
    setup, throughput, types_of_data, proxy, mixed_pipelines, zones, queues, latency, idle_proxies, tls, instructions,
    failover, memory, large_data, distance, shard_costs, shard_operations, documents)}
