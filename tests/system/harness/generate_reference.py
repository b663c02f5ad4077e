#!/usr/bin/python3
"""Regenerates docs/reference from the sources and from the build in REDRAFT_BUILD (default: build/release).

The pages are both input and output. The generator owns the set of table rows, the columns that the code determines,
and the text between "<!-- generated: NAME -->" and "<!-- end -->". It keeps everything else, which is written by hand.
"""

import os
import re
import shutil
import socket
import subprocess
import sys
import textwrap
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[3] / "redis-compat"))
sys.path.append(str(Path(__file__).resolve().parents[1]))

import http_port  # noqa: E402
from cluster import ADMIN, BUILD, ROOT, SERVER, Cluster, free_ports  # noqa: E402
from resp import Connection  # noqa: E402
from shards.metrics_page import shard_metrics_page  # noqa: E402

REFERENCE = ROOT / "docs/reference"
TOOLS_WITH_USAGE = ("--backup", "--export", "--import", "--restore")
PLACEHOLDER = "TODO"  # fills the hand-written cells of a new row; test_manual.py rejects it
OPTIONAL_COLUMNS = ("Notes",)

Cells = dict[str, str]  # by column title
Facts = dict[str, Cells]  # the generated cells, by the name in the first column


class Directive(NamedTuple):
    name: str
    default: str
    flags: set[str]  # the enumerators of Directive::Flag


def code_spans(text: str) -> list[str]:
    return re.findall(r"`([^`]+)`", text)


def code_list(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def split_row(line: str) -> list[str]:
    return [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]


def format_row(titles: list[str], names: list[str], written: Cells, facts: Facts) -> str:
    """A row may describe several names. A generated cell then lists their values, unless all are equal."""
    cells = [code_list(names)]
    for title in titles[1:]:
        if values := [facts[name][title] for name in names if title in facts[name]]:
            cells.append(values[0] if len(set(values)) == 1 else ", ".join(value or "none" for value in values))
        else:
            cells.append(written.get(title, "" if title in OPTIONAL_COLUMNS else PLACEHOLDER))
    return "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)


def update_tables(page: str, key: str, facts: Facts, optional: Iterable[str] = ()) -> str:
    """Updates the tables whose first column has the title `key`.

    A name that is not in `facts` is removed. A name that has no row and is not `optional` gets one, after the row of
    the name that precedes it in `facts`.
    """
    lines: list[list[str]] = []  # each line of the page, followed by the new rows that belong after it
    places: dict[str, tuple[list[str], list[str]]] = {}  # by name: the element of `lines`, and its table's titles
    titles: list[str] = []
    for line in page.splitlines():
        if not line.startswith("|"):
            titles = []
        elif not titles:
            titles = split_row(line)
        elif titles[0] == key and not line.startswith("|-"):
            cells = dict(zip(titles, split_row(line)))
            if names := [name for name in code_spans(cells[key]) if name in facts]:
                lines.append([format_row(titles, names, cells, facts)])
                places |= dict.fromkeys(names, (lines[-1], titles))
            continue
        lines.append([line])

    omitted = set(optional)
    rows, titles = next(iter(places.values()))
    for name in facts:
        if name in places:
            rows, titles = places[name]
        elif name not in omitted:
            rows.append(format_row(titles, [name], {}, facts))
    return "".join(f"{line}\n" for group in lines for line in group)


def update_block(page: str, name: str, text: str) -> str:
    marker = f"<!-- generated: {name} -->\n"
    start = page.index(marker) + len(marker)
    return f"{page[:start]}\n{text}\n\n{page[page.index('<!-- end -->', start):]}"


def with_unit(size: str) -> str:
    for unit, factor in (("gb", 1 << 30), ("mb", 1 << 20), ("kb", 1 << 10)):
        if int(size) > 0 and int(size) % factor == 0:
            return f"{int(size) // factor}{unit}"
    return size


def read_directives() -> list[Directive]:
    """Parses the entries of kDirectives, such as `memory("name", kOurs | kAtStart, "1024", ...)`."""
    source = (ROOT / "server/replica/settings/settings_table.cc").read_text()
    shorthands = dict(re.findall(r"constexpr std::uint16_t (k\w+) = (.*);", source))
    table = source.partition("kDirectives = ")[2].partition("\n});")[0]
    entry = r'(\w*)[({]"([\w-]+)",\s*(?:(?:[^,]+,\s*)?Type::\w+,\s*)?([\w:| ]+)(?:,\s*(true|false|"[^"]*"))?'
    directives = []
    for function, name, flags, literal in re.findall(entry, table):
        default = {"true": "yes", "false": "no"}.get(literal, literal.strip('"'))
        expanded = " ".join(shorthands.get(flag, flag) for flag in flags.split(" | "))
        directives.append(Directive(name, with_unit(default) if function == "memory" else default,
                                    set(re.findall(r"Directive::(\w+)", expanded))))
    return directives


def configuration_page(page: str, client: Connection) -> str:
    facts: Facts = {}
    without_effect: dict[str, list[str]] = {"no effect": [], "hidden": []}
    for name, default, flags in read_directives():
        if "kEffect" not in flags:
            without_effect["hidden" if "kHidden" in flags else "no effect"].append(name)
            continue
        # The flags do not decide this alone: CONFIG SET also refuses `dir`.
        refused = "kImmutable" in flags or client.call("CONFIG", "SET", *client.ask("CONFIG", "GET", name)).is_error
        facts[name] = {"Default": f"`{default}`" if default else "", "CONFIG SET": "no" if refused else "yes",
                       "Scope": "cluster" if "kCluster" in flags else "node"}
    for block, names in without_effect.items():
        page = update_block(page, block, textwrap.fill(code_list(sorted(names)), 120, break_on_hyphens=False))
    return update_tables(page, "Directive", facts)


def info_page(page: str, client: Connection) -> str:
    """The sources have the fields that appear only in some states, and the node has those with computed names."""
    source = "".join(path.read_text() for path in sorted(ROOT.glob("server/replica/local/info*.cc")))
    fields = [name + ("N" if numbered else "") for name, numbered
              in re.findall(r'\b(?:field|number)\(\s*"(\w+)"(?:,|( \+ std::to_string))', source)]
    for section in ("raft", "nodes", "stages", "tls"):
        fields += [re.sub(r"\d+$", "N", name) for name in client.info(section)]
    redis = Path(shutil.which("redis-server") or "redis-server").read_bytes()
    of_redis = [name for name in fields if name.replace("N", "%d").encode() + b":" in redis]
    return update_tables(page, "Field", {name: {} for name in fields}, optional=of_redis + code_spans(page))


def metrics_page(page: str, exposition: str) -> str:
    facts: Facts = {}
    for name, text, kind, samples in re.findall(r"^# HELP (redraft_\w+) (.*)\n# TYPE \w+ (\w+)\n((?:[^#].*\n)+)",
                                                exposition, re.M):
        labels = dict.fromkeys(label for label in re.findall(r'[{,](\w+)="', samples) if label != "le")
        facts[name] = {"Type": kind, "Labels": code_list(labels), "Meaning": text}
    return update_tables(page, "Metric", facts)


def errors_page(page: str) -> str:
    """The meaning of an exit status is the comment before its enumerator, or on the same line."""
    source = (ROOT / "server/net/exit_status.h").read_text()
    facts: Facts = {}
    for before, status, after in re.findall(r"((?:^ +//.*\n)*)^ +k\w+ = (\d+),(.*)", source, re.M):
        meaning = " ".join((before + after).replace("//", "").split())
        facts[status] = {"Meaning": meaning} if meaning else {}
    return update_tables(page, "Status", facts)


def help_of(*command: object) -> str:
    output = subprocess.run([str(word) for word in command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, timeout=60).stdout
    return output[output.index("Usage:"):].rstrip()


def admin_commands() -> list[str]:
    return re.findall(r"^  ([a-z]+(?: [a-z]+)?)  +[A-Z]", help_of(ADMIN, "--help").partition("\nOptions:")[0], re.M)


def command_line_page(page: str) -> str:
    """A mode of the server prints its usage when it gets no arguments. The directives have their own page."""
    texts = {"admin": help_of(ADMIN, "--help"),
             "help": help_of(SERVER, "--help").partition("\n\nDirectives and their defaults")[0],
             "modes": "\n".join(help_of(SERVER, option) for option in TOOLS_WITH_USAGE)}
    texts["modes"] = help_of(SERVER, "proxy", "--help") + "\n\n" + texts["modes"]
    for block, text in texts.items():
        page = update_block(page, block, f"```\n{text}\n```")
    sections = [f"### {name}\n\n```\n{help_of(ADMIN, *name.split(), '--help').rpartition(chr(10) * 2)[0]}\n```"
                for name in admin_commands()]
    return update_block(page, "commands", "\n\n".join(sections))


def generate() -> dict[str, str]:
    """Returns the new text of each page, by file name. commands.md is not included, because commands_test makes it."""
    old = {path.name: path.read_text() for path in REFERENCE.glob("*.md")}
    new = {"command-line.md": command_line_page(old["command-line.md"]), "errors.md": errors_page(old["errors.md"])}
    # Some metrics are exported only by a leader that has a peer and a replication source.
    cluster = Cluster(size=2, options=["--enable-protected-configs", "yes"])
    for node, port in zip(cluster.nodes, free_ports(2)):
        node.http_port = port
        node.command += ["--http-port", str(port)]
    with socket.create_server(("127.0.0.1", 0)) as source, cluster:
        leader = cluster.wait_leader()
        with leader.connect() as client:
            new["configuration.md"] = configuration_page(old["configuration.md"], client)
            new["info.md"] = info_page(old["info.md"], client)
            client.ask("REPLICAOF", *source.getsockname())
            exposition = http_port.get(leader, "/metrics")[1]
    new["metrics.md"] = metrics_page(old["metrics.md"], shard_metrics_page() + exposition)
    return new


def main() -> None:
    subprocess.run([BUILD / "commands_test", "--gtest_filter=CommandsPage.*", "--gtest_brief=1"],
                   env={**os.environ, "REDRAFT_REWRITE": "1"}, check=True)
    for name, text in generate().items():
        (REFERENCE / name).write_text(text)
        if PLACEHOLDER in text:
            print(f"docs/reference/{name} has new rows: replace each {PLACEHOLDER}, and check that the section fits")


if __name__ == "__main__":
    main()
