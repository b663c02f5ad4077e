"""The manual matches the code: links and cited paths resolve, and the reference pages are up to date."""

import functools
import os
import re
import unittest
from pathlib import Path

from cluster import ROOT
from harness import generate_reference
from harness.generate_reference import REFERENCE

SOURCE_FOLDERS = ("base", "cmake", "docs", "packaging", "raft", "redis-compat", "resp", "server", "snapshot", "tests",
                  "wal")
TEXT_SUFFIXES = ("", ".cc", ".conf", ".h", ".html", ".in", ".md", ".py", ".txt", ".yml")


@functools.cache
def texts():
    """The contents of the repository's text files, by path."""
    paths = [path for path in ROOT.iterdir() if path.is_file()]
    for top in SOURCE_FOLDERS:
        for folder, subfolders, names in os.walk(ROOT / top):
            subfolders[:] = [name for name in subfolders if name not in ("node_modules", "corpus")]
            paths += [Path(folder, name) for name in names]
    return {path: path.read_text(errors="replace") for path in paths if path.suffix in TEXT_SUFFIXES}


def sources(prefix):
    """The concatenated C++ sources whose path starts with the prefix."""
    start = f"{ROOT}/{prefix}"
    return "".join(text for path, text in texts().items()
                   if str(path).startswith(start) and path.suffix in (".cc", ".h"))


def without_code_blocks(page):
    return re.sub(r"^```.*?^```", "", texts()[page], flags=re.M | re.S)


def headings(page):
    return re.findall(r"^#+ (.*)", without_code_blocks(page), re.M)


def anchors(page):
    return {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings(page)}


def links(page):
    """The relative links of a page, as pairs of path and anchor."""
    for target, anchor in re.findall(r"\]\((?!\w+:)([^)#\s]*)#?([^)\s]*)\)", without_code_blocks(page)):
        yield (page.parent / target).resolve() if target else page, anchor


def code_spans(text):
    return set(re.findall(r"`([^`]+)`", text))


def rows(page):
    """The rows of a page's tables, as dictionaries by column title."""
    for table in re.findall(r"(?:^\|.*\n)+", texts()[page], re.M):
        titles, _, *body = [[cell.strip() for cell in re.split(r"(?<!\\)\|", line)] for line in table.splitlines()]
        yield from (dict(zip(titles, cells)) for cells in body)


def column(page, title):
    """The code spans in all columns of a page that have this title."""
    return {name for row in rows(page) for name in code_spans(row.get(title, ""))}


def missing_from_sources(quotes):
    """In the manual, "..." stands for the variable parts of a message."""
    code = re.sub(r'"\s+"', "", sources("server/"))
    return [quote for quote in quotes if any(part.strip() not in code for part in quote.split("..."))]


class Links(unittest.TestCase):
    def setUp(self):
        self.pages = [path for path in texts() if path.suffix == ".md"]

    def test_links_and_anchors_resolve(self):
        broken = [f"{page}: {target}#{anchor}" for page in self.pages for target, anchor in links(page)
                  if not target.exists() or (anchor and anchor not in anchors(target))]
        self.assertEqual(broken, [])

    def test_the_readme_links_to_every_page(self):
        linked = {target for target, _ in links(ROOT / "README.md")}
        self.assertEqual([page for page in self.pages
                          if page.is_relative_to(ROOT / "docs") and not {page, page.parent} & linked], [])

    def test_paths_and_headings_that_sources_cite_exist(self):
        broken = []
        for path, text in texts().items():
            if "docs/" not in text or path == Path(__file__).resolve():
                continue
            text = re.sub(r"\n\s*(//|#) ", " ", text).replace('\\"', '"')
            for name, heading in re.findall(r'(?<![\w/:])(docs/[\w./-]*\w)(?:(?<=\.md),? \(?"([A-Z][^"]*)")?', text):
                page = ROOT / name
                if not page.exists() or (heading and heading not in headings(page)):
                    broken.append(f"{path}: {name} {heading}")
        self.assertEqual(broken, [])


class Reference(unittest.TestCase):
    def test_the_pages_match_the_generator(self):
        self.maxDiff = None
        for name, text in generate_reference.generate().items():
            with self.subTest(name):
                self.assertEqual(texts()[REFERENCE / name], text, "run tests/system/harness/generate_reference.py")
                self.assertNotIn(generate_reference.PLACEHOLDER, text, "a new row needs its explanation")

    def test_the_generator_adds_updates_and_removes_rows_and_keeps_explanations(self):
        head = "| Name | Default | Meaning |\n|---|---|---|\n"
        page = head + "| `a`, `gone`, `b` | 0 | Kept. |\n| `removed` | 0 | Dropped. |\n| `c` | 0 | Last. |\n\nText.\n"
        facts = {name: {"Default": str(number)} for number, name in enumerate(("a", "b", "new", "optional", "c"))}
        self.assertEqual(generate_reference.update_tables(page, "Name", facts, optional=["optional"]),
                         head + "| `a`, `b` | 0, 1 | Kept. |\n| `new` | 2 | TODO |\n| `c` | 4 | Last. |\n\nText.\n")

    def test_every_metric_is_listed(self):
        """The generator sees only the metrics that its own cluster exports."""
        metrics = set(re.findall(r'"(redraft_\w+)",', sources("server/http/")))
        self.assertEqual(column(REFERENCE / "metrics.md", "Metric"), metrics)

    def test_every_tool_and_option_is_listed(self):
        options = set(re.findall(r'"(--[a-z][a-z-]*)"', sources("server/")))
        options -= {f"--{directive.name}" for directive in generate_reference.read_directives()}
        self.assertIn("--backup", options)
        self.assertEqual(options - set(re.findall(r"--[a-z-]+", texts()[REFERENCE / "command-line.md"])), set())

    def test_quoted_error_messages_are_in_the_sources(self):
        messages = column(REFERENCE / "errors.md", "Message")
        self.assertTrue(messages)
        self.assertEqual(missing_from_sources(messages), [])

    def test_quoted_log_lines_are_in_the_sources(self):
        lines = column(REFERENCE / "log-messages.md", "Log line")
        self.assertTrue(lines)
        self.assertEqual(missing_from_sources(lines), [])
