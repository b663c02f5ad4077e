"""Reads selection.txt, which assigns each test with real processes to the shortest run that includes it."""

import functools
from pathlib import Path

LENGTHS = ("quick", "ci", "full")  # each includes the ones before it
DEFAULT_LENGTH = "ci"


@functools.cache
def entries() -> dict[str, str]:
    """Returns the length of each listed folder, file, class and test."""
    lengths = {}
    for line in Path(__file__).with_name("selection.txt").read_text().splitlines():
        if line.startswith("["):
            length = line.strip("[]")
        elif entry := line.partition("#")[0].strip():
            lengths[entry] = length
    return lengths


def is_within(name: str, entry: str) -> bool:
    """Returns whether the entry is this name, or the folder, file or class that contains it."""
    return f"{name}.".startswith(f"{entry}.")


def includes(length: str, name: str) -> bool:
    """Returns whether a run of this length includes the test. The most specific entry decides."""
    entry = max((entry for entry in entries() if is_within(name, entry)), key=len, default="")
    return LENGTHS.index(entries().get(entry, DEFAULT_LENGTH)) <= LENGTHS.index(length)


def module_of(path: Path) -> str:
    """Returns the name with which the ids of a file's tests begin."""
    return f"{path.parent.name}.{path.stem}"


def entries_within(path: Path) -> list[str]:
    return [entry for entry in entries() if is_within(entry, module_of(path))]


def includes_part_of(length: str, path: Path) -> bool:
    return any(includes(length, name) for name in (module_of(path), *entries_within(path)))
