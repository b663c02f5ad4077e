"""cmake/toolchain, with stand-ins for the programs that it finds and for micromamba."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import ROOT

MICROMAMBA = """echo "$*" >>"$HOME/calls"
mkdir -p "$4/bin"
printf '#!/bin/sh\\necho cmake version 4.4.4\\n' >"$4/bin/cmake"
chmod +x "$4/bin/cmake"
"""


class Toolchain(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("bin", "cmake"):
            (self.root / folder).mkdir()
        shutil.copy(ROOT / "cmake/toolchain", self.root / "cmake")
        for name in ("bash", "chmod", "dirname", "ln", "mkdir", "sort", "tail", "touch"):
            (self.root / "bin" / name).symlink_to(shutil.which(name))

    def program(self, name, text):
        (self.root / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.root / "bin" / name).chmod(0o755)

    def toolchain(self, *tools):
        return subprocess.run([self.root / "cmake/toolchain", *tools], capture_output=True, text=True, timeout=60,
                              env={"PATH": self.root / "bin", "HOME": self.root})

    def test_the_required_and_later_versions_are_used_as_they_are(self):
        self.program("g++", "echo 17.1.0")
        self.program("cmake", "echo cmake version 4.10.0")
        self.program("node", "echo v26.0.0")
        done = self.toolchain("gcc", "cmake", "node")
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "", ""))

    def test_an_old_or_missing_program_is_named(self):
        self.program("cmake", "echo cmake version 4.3.9")
        for tool, name in (("cmake", "CMake 4.4"), ("node", "Node.js 26")):
            done = self.toolchain(tool)
            self.assertEqual(done.returncode, 1)
            self.assertIn(f"needs {name} or later", done.stderr)

    def test_micromamba_installs_a_program_once_for_all_builds(self):
        self.program("cmake", "echo cmake version 3.25.1")
        self.program("micromamba", MICROMAMBA)
        for _ in range(2):
            self.assertEqual(self.toolchain("cmake").returncode, 0)
            self.assertIn("4.4.4", subprocess.check_output([self.root / "build/toolchain/cmake"], text=True))
            shutil.rmtree(self.root / "build")
        self.assertEqual(len((self.root / "calls").read_text().splitlines()), 1)

    def test_a_failed_installation_is_repeated(self):
        self.program("micromamba", f"{MICROMAMBA}echo the cause; exit 1")
        for _ in range(2):
            self.assertIn("installing CMake 4.4 failed: the cause", self.toolchain("cmake").stderr)
