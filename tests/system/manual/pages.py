"""Extracts the recipes from the manual: every code block, and every inline command line."""

import functools
import re
import textwrap
from typing import NamedTuple

from cluster import ROOT

FENCED = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)
INDENTED = re.compile(r"(?<=\n\n)(?: {4}.*\n)+")
PROGRAMS = ("sudo|redraft-server|redraft-admin|helm|redis-cli|redis-server|systemctl|journalctl|apt|kubectl|"
            r"docker|podman|rclone|aws|gcloud|curl|openssl|promtool|ninja|cmake|chown|install|\./\w+")
INLINE_COMMAND = re.compile(rf"({PROGRAMS}) ")


class Recipe(NamedTuple):
    page: str
    text: str


def recipes_in(page):
    """Indented blocks are split at empty lines. Pictures are left out."""
    prose = FENCED.sub("", page)
    spans = [" ".join(span.split()) for span in re.findall("`([^`]+)`", INDENTED.sub("", prose))]
    blocks = [text for language, text in FENCED.findall(page) if language != "mermaid"] + INDENTED.findall(prose)
    return [textwrap.dedent(block).strip() for block in blocks] + list(filter(INLINE_COMMAND.match, spans))


@functools.cache
def all_recipes():
    pages = [ROOT / "README.md", *sorted(ROOT.glob("docs/*/*.md"))]
    return [Recipe(page.name, text) for page in pages for text in dict.fromkeys(recipes_in(page.read_text()))]


def find(page, part):
    """Returns the recipe of `page` that is equal to `part`, or else the only one that contains it."""
    texts = [recipe.text for recipe in all_recipes() if recipe.page == page and part in recipe.text]
    if part in texts:
        return part
    if len(texts) != 1:
        raise LookupError(f"{page} has {len(texts)} recipes that contain {part!r}")
    return texts[0]


@functools.cache
def example_lines() -> list[str]:
    paths = sorted([*ROOT.glob("examples/*.py"), *ROOT.glob("examples/hello/[hH]ello.*")])
    return [line for path in paths for line in path.read_text().splitlines()]


def is_excerpt(text: str) -> bool:
    """Returns whether a program in examples/ has these lines, at any depth of indentation."""
    lines, wanted = example_lines(), text.splitlines()
    return any(textwrap.dedent("\n".join(lines[first:first + len(wanted)])) == text
               for first, line in enumerate(lines) if line.strip() == wanted[0])


def variants(synopsis):
    """Expands "[a | b] [c]" to the line without options and to one line for each option."""
    bare = re.sub(r" \[[^]]*\]", "", synopsis)
    options = [option for group in re.findall(r"\[([^]]*)\]", synopsis) for option in group.split(" | ")]
    return [bare] + [f"{bare} {option}" for option in options]
