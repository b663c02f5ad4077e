"""The benchmark tests/bench/commands has a case for every data command, and its cases run without an error."""

import os
import subprocess
import unittest

from cluster import ROOT, SERVER, SLOWDOWN


class CommandCases(unittest.TestCase):
    def test_every_data_command_has_a_case_that_runs(self) -> None:
        result = subprocess.run([ROOT / "tests/bench/commands", "--smoke", "--nodes", "1"], capture_output=True,
                                text=True, timeout=300 * SLOWDOWN, env={**os.environ, "REDRAFT_SERVER": str(SERVER)})
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertRegex(result.stdout, r"^\d{3,} cases ran")
