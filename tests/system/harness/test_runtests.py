"""./runtests itself: what it runs at each length, what it prints, and what it records. Scripts stand in for the build
and the test runners."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import selection
from cluster import ROOT

# Every stand-in logs its call, and then runs the lines that a test has put into build/behavior.
STAND_IN = """#!/bin/sh
call="${0#./} $*"
echo "$call" >>build/calls
. ./build/behavior
echo "a line for each test"
echo "2 seeds, 0 failures"
echo "2 passed, 0 failed, 0 skipped"
"""
PROGRAMS = ("cmake/build", "redis-compat/run", "tests/faults/run", "tests/unit_tests.py", "tests/lint",
            "tests/bench/compare", "build/release/redraft-sim", "build/release/redraft-generate",
            "build/asan/redraft-sim", "build/asan/redraft-generate")


class Runtests(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in PROGRAMS:
            self.write(name, STAND_IN)
        for name in ("quickstart", "cmake/toolchain", "build/tools/bin/helm"):  # so that nothing is installed
            self.write(name, "#!/bin/sh\n")
        self.write("tests/time_limit.py", '#!/bin/sh\nshift\nexec "$@"\n')
        self.write("build/behavior", "")
        for name in ("runtests", "tests/stages.bash", ".gitignore"):
            shutil.copy(ROOT / name, self.root / name)

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def fail_calls(self, *cases):
        """Each case is a shell pattern for calls, and what those print before they exit with status 1."""
        lines = "".join(f"{pattern}) printf '{output}'; exit 1 ;;\n" for pattern, output in cases)
        self.write("build/behavior", f'case "$call" in\n{lines}esac\n')

    def runtests(self, *flags, status=0):
        """Returns the lines of the output, and sets `calls`."""
        self.write("build/calls", "")
        done = subprocess.run(["./runtests", *flags], cwd=self.root, capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.calls = [call.strip() for call in (self.root / "build/calls").read_text().splitlines()]
        return done.stdout.splitlines()

    def calls_of_tests(self):
        return [call for call in self.calls if not call.startswith("cmake/build")]

    def commit(self):
        git = ["git", "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]
        for words in (["init"], ["add", "."], ["commit", "--allow-empty", "--no-verify", "-m", "test"],
                      ["rev-parse", "HEAD"]):
            output = subprocess.run([*git, *words], cwd=self.root, capture_output=True, text=True, check=True).stdout
        return output

    def test_each_length_adds_stages_and_prints_one_line_for_each(self):
        before = set()
        for flags, selected, added in (([], " --quick", "build background compat faults generator replication unit "
                                                        "simulation"),
                                       (["--ci"], " --ci", "lint"), (["--full"], "", "asan threads bench")):
            *lines, last = self.runtests(*flags)
            stages = {line.split()[0] for line in lines if line.endswith(" s of CPU")}
            self.assertEqual(stages, before | set(added.split()))
            self.assertNotIn("a line for each test", lines)
            self.assertRegex(last, r"^\d+ passed, 0 failed, 0 skipped$")
            self.assertLessEqual({"redis-compat/run" + selected, "tests/faults/run" + selected}, set(self.calls))
            before = stages

    def test_an_unknown_stage_is_refused(self):
        self.runtests("--only", "compatibility", status=2)
        self.assertEqual(self.calls, [])

    def test_only_the_failures_are_repeated_until_they_pass(self):
        compat = "'redis-compat/run --'[qo]*", (r"FAILED a\n  repeat: quoted\nwhy\n"
                                                r"repeat: redis-compat/run --only a b\n")
        simulation = "*'aim reads'*", (r"1 seeds, 1 failures\nFAILED seed 7: stale\n"
                                       r"  repeat: redraft-sim --first 7 --aim reads\n")
        repeats = ["redis-compat/run --only a b", "build/release/redraft-sim --first 7 --aim reads"]
        self.fail_calls(compat, simulation)
        output = self.runtests(status=1)
        self.assertLessEqual({"why", "FAILED seed 7: stale", *(f"  {command}" for command in repeats)}, set(output))
        self.assertRegex(output[-1], r"^\d+ passed, 2 failed, 0 skipped$")

        self.fail_calls(simulation)
        self.runtests("--failed", status=1)
        self.assertEqual(self.calls_of_tests(), repeats)
        self.assertIn("cmake/build release redraft-sim", self.calls)

        self.fail_calls()
        self.runtests("--failed")
        self.assertEqual(self.calls_of_tests(), repeats[1:])
        self.runtests("--failed", status=2)

    def test_a_stage_that_crashes_is_repeated_whole(self):
        self.fail_calls(("tests/faults/run*", r"Segmentation fault\n"))
        self.assertIn("Segmentation fault", self.runtests(status=1))
        for _ in range(2):
            self.runtests("--failed", status=1)
            self.assertEqual(self.calls_of_tests(), ["tests/faults/run --quick"])

    def test_a_failed_build_fails_the_run_which_is_repeated_whole(self):
        self.fail_calls(("cmake/build*", r"error: no such type\n"))
        self.assertIn("error: no such type", self.runtests("--ci", status=1))
        self.fail_calls()
        self.runtests("--failed")
        self.assertIn("tests/lint", self.calls)

    @unittest.skipUnless(shutil.which("git"), "needs git")
    def test_only_a_whole_full_run_of_an_unchanged_commit_is_recorded(self):
        record, commit = self.root / "build/full-passed", self.commit()
        for flags in (["--ci"], ["--full", "--only", "lint"]):
            self.runtests(*flags)
            self.assertFalse(record.exists(), flags)
        self.runtests("--full")
        self.assertEqual(record.read_text(), commit)

        self.fail_calls(("tests/lint*", ""))
        self.runtests("--full", status=1)
        self.fail_calls()
        self.runtests("--failed")
        self.assertFalse(record.exists())

        self.write("uncommitted", "")
        self.runtests("--full")
        self.assertFalse(record.exists())


class Selection(unittest.TestCase):
    FILES = [path for pattern in ("redis-compat/*/", "tests/system/*/", "tests/faults/")
             for path in ROOT.glob(pattern + "test_*.py")]

    def test_every_entry_names_an_existing_file(self):
        """The runner checks the classes and tests of an entry when it loads the file."""
        modules = [selection.module_of(path) for path in self.FILES] + ["differential.scripts"]
        self.assertEqual([entry for entry in selection.entries() if not any(
            selection.is_within(module, entry) or selection.is_within(entry, module) for module in modules)], [])

    def test_every_feature_and_kind_of_fault_has_a_quick_test(self):
        """A feature has a folder of suites, and a kind of fault has a file in tests/faults."""
        def subject(path):
            return path.stem if path.parent.name == "faults" else path.parent.name

        covered = {subject(path) for path in self.FILES if selection.includes_part_of("quick", path)}
        self.assertEqual({subject(path) for path in self.FILES} - covered, {"libraries", "released", "soak"})

    def test_the_gate_has_all_tests_of_the_released_versions(self):
        names = ["released", *(entry for entry in selection.entries() if selection.is_within(entry, "released"))]
        self.assertEqual([name for name in names if not selection.includes("ci", name)], [])
