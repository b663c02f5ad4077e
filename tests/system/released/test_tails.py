"""Today's server makes the same data of a release's log tail as that release did. freeze_tails.py says what the tails
hold.

A failure means that a change alters the effect of old entries. Give the change a feature (CONTRIBUTING.md, "Change what
a command does"), and do not freeze the tails again.
"""

import ast
import contextlib
import re
import tarfile
import tempfile
import unittest
from pathlib import Path

from cluster import SERVER, wait_for
from released.content import differences
from released.tails import EXPECTED, archive_of, data_of, replaying
from released.test_released import RELEASES, setUpModule  # noqa: F401

# Below feature level 3, this command gives the texts of level 3 (docs/internals/decisions/0007-lua.md).
INEXACT = re.compile(rb"command docs")


def exact_part(data, level):
    return {name: value for name, value in data.items()
            if level >= 3 or not (isinstance(name[0], str) and INEXACT.match(name[1]))}


class Tails(unittest.TestCase):
    def replay(self, name, first_level=1, settles=False):
        """`settles` says that the nodes have work to finish before their data is final."""
        for release, (version, level) in RELEASES.items():
            if level < first_level:
                continue
            with self.subTest(version), tempfile.TemporaryDirectory(prefix="tails-") as temporary:
                scratch = Path(temporary)
                with tarfile.open(archive_of(release, name)) as packed:
                    packed.extractall(scratch / name)
                expected = exact_part(ast.literal_eval((scratch / name / EXPECTED).read_text()), level)
                with replaying(scratch / name, SERVER, scratch) as nodes:
                    if settles:
                        with contextlib.suppress(TimeoutError):  # the comparison below tells what is missing
                            wait_for(lambda: data_of(nodes) == expected, "final data", 30)
                    found = differences(expected, exact_part(data_of(nodes), level))
                self.assertEqual(len(found), 0, "differences, beginning with:\n" + "\n".join(found[:20]))

    def test_scripts_store_the_same_replies(self):
        self.replay("scripts")

    def test_the_same_keys_are_evicted_and_the_same_writes_refused(self):
        self.replay("memory")

    def test_a_command_with_an_id_runs_once(self):
        self.replay("ids", first_level=2)

    def test_the_requests_of_proxied_clients_run_once(self):
        self.replay("sessions", first_level=2)

    def test_commits_across_shards_end_as_they_were_decided(self):
        self.replay("commits", first_level=3, settles=True)

    def test_slot_moves_are_finished(self):
        self.replay("moves", first_level=3, settles=True)
