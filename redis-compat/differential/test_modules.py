"""Replays the recorded answers of Redis's search and Bloom modules. See modules.py."""

import contextlib
import unittest

import modules
from cluster import Cluster


class RecordedModules(unittest.TestCase):
    def test_answers_are_those_of_redis(self):
        answers = modules.recorded_answers()
        self.assertGreater(len(answers), 2000)
        with Cluster(1) as cluster, contextlib.closing(modules.Server(cluster.wait_leader().port)) as server:
            found = list(modules.differences(server, answers))
        self.assertFalse(found, f"{len(found)} answers differ:\n" + "\n".join(found[:10]))
