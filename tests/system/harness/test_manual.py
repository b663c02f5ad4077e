"""The manual matches the code: links and cited paths resolve, and the reference pages are complete."""

import functools
import os
import re
import shutil
import unittest
from pathlib import Path

from cluster import ROOT, Cluster

SOURCE_FOLDERS = ("base", "cmake", "docs", "packaging", "raft", "redis-compat", "resp", "server", "snapshot", "tests",
                  "wal")
TEXT_SUFFIXES = ("", ".cc", ".conf", ".h", ".html", ".in", ".md", ".py", ".txt", ".yml")
REFERENCE = ROOT / "docs/reference"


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
    def test_every_directive_is_listed_with_whether_config_set_changes_it(self):
        page = REFERENCE / "configuration.md"
        table = re.search(r"kDirectives = .*?^}\);", sources("server/replica/settings_table"), re.M | re.S)[0]
        directives = set(re.findall(r'(?:\w\(|^ +\{)"([\w-]+)"', table, re.M))
        documented = {name: row["CONFIG SET"] for row in rows(page) if "CONFIG SET" in row
                      for name in code_spans(row["Directive"])}
        without_effect = code_spans(texts()[page].split("## Directives without effect")[1])
        self.assertEqual(documented.keys() - directives, set())
        self.assertEqual(directives - documented.keys() - without_effect, set())
        with Cluster(size=1, options=["--enable-protected-configs", "yes"]) as cluster, cluster.connect() as client:
            for name, changeable in documented.items():
                reply = client.call("CONFIG", "SET", *client.ask("CONFIG", "GET", name))
                self.assertEqual(changeable, "no" if reply.is_error else "yes", f"{name}: {reply}")

    def test_every_info_field_that_redis_lacks_is_listed(self):
        page = REFERENCE / "info.md"
        redis = Path(shutil.which("redis-server")).read_bytes()
        fields = set(re.findall(r'\b(?:field|number)\(\s*"(\w+)",', sources("server/replica/local/info")))
        with Cluster(size=1) as cluster, cluster.connect() as client:
            for section in ("raft", "nodes", "stages", "tls"):
                fields |= {re.sub(r"\d+$", "N", name) for name in client.info(section)}
        missing = fields - code_spans(texts()[page])
        self.assertEqual({name for name in missing if f"{name}:".encode() not in redis}, set())
        self.assertEqual({name for name in column(page, "Field") if name.startswith("raft_")} - fields, set())

    def test_every_metric_is_listed(self):
        metrics = set(re.findall(r'"(redraft_\w+)",', sources("server/http/")))
        self.assertEqual(column(REFERENCE / "metrics.md", "Metric"), metrics)

    def test_every_tool_and_option_is_listed(self):
        options = set(re.findall(r'"(--[a-z][a-z-]*)"', sources("server/"))) - {"--save"}  # a directive
        self.assertIn("--backup", options)
        self.assertEqual(options - set(re.findall(r"--[a-z-]+", texts()[REFERENCE / "command-line.md"])), set())

    def test_every_exit_status_is_listed(self):
        statuses = set(re.findall(r"k\w+ = (\d+),", sources("server/net/exit_status")))
        documented = {row["Status"] for row in rows(REFERENCE / "errors.md") if "Status" in row}
        self.assertEqual(documented, statuses | {"134"})

    def test_quoted_log_lines_are_in_the_sources(self):
        """In the manual, "..." stands for the variable parts of a line."""
        code = re.sub(r'"\s+"', "", sources("server/"))
        lines = column(ROOT / "docs/operate/troubleshooting.md", "Log line")
        self.assertTrue(lines)
        self.assertEqual([line for line in lines if any(part.strip() not in code for part in line.split("..."))], [])
