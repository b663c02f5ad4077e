"""The compiler cache and the report of a failed build, on a project of one header and one source."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import ROOT

PROJECT = """cmake_minimum_required(VERSION 4.4)
project(sample CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
include(cmake/warnings.cmake)
include(cmake/compiler_cache.cmake)
include_directories(.)
add_library(headers OBJECT empty.cc)
target_precompile_headers(headers PRIVATE [["point.h"]])
cached_by_source_text(headers)
add_library(user user.cc)
target_precompile_headers(user REUSE_FROM headers)
"""


class Build(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def build_clone(self, header, source):
        """Builds a new folder as ./runtests does. All folders of a test share one cache."""
        clone = Path(tempfile.mkdtemp(dir=self.root))
        shutil.copytree(ROOT / "cmake", clone / "cmake")
        shutil.copy(ROOT / "CMakePresets.json", clone)
        files = {"CMakeLists.txt": PROJECT, "empty.cc": "", "point.h": f"#pragma once\n{header}\n",
                 "user.cc": f'#include "point.h"\n{source}\n'}
        for name, text in files.items():
            (clone / name).write_text(text)
        script = 'source "$0" && begin ./runtests && build release'
        return subprocess.run(["bash", "-c", script, ROOT / "tests/stages.bash"], cwd=clone, capture_output=True,
                              env={**os.environ, "CCACHE_DIR": str(self.root / "cache")}, text=True, timeout=120)

    def test_a_precompiled_header_is_not_reused_after_a_change_of_comments_spaces_or_macros(self):
        for header, source in (("struct Point {};\n#define SIZE 1", "Point first;"),
                               ("struct Point {};  // a comment\n#define SIZE 1", "Point second;"),
                               ("struct Point  {};\n#define SIZE 1", "Point third;"),
                               ("struct Point {};\n#define SIZE 2", "static_assert(SIZE == 2);")):
            done = self.build_clone(header, source)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_a_failed_build_shows_the_errors_of_the_compiler(self):
        done = self.build_clone("", "#error the cause")
        self.assertEqual(done.returncode, 1)
        self.assertIn("#error the cause", done.stdout)
