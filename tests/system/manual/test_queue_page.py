"""The steps of docs/develop/queue.md, as they are typed, on the cluster of ./quickstart."""

import signal
import subprocess

from cluster import ROOT, wait_for
from manual import pages
from manual.programs import Program, transcript
from resp import Connection
from sessions.test_demo import Quickstart


def role(port: int) -> bytes:
    with Connection(port) as node:
        return node.ask("ROLE")[0]


class QueuePage(Quickstart):
    def start(self, command: str) -> Program:
        return self.enterContext(Program(command, self.root))

    def test_the_queue_survives_the_crashes_of_the_leader_and_the_worker(self) -> None:
        (self.root / "examples").symlink_to(ROOT / "examples")
        (add, added), (work, first_results) = transcript(pages.find("queue.md", "job_queue.py add"))
        (status, counts), = transcript(pages.find("queue.md", "job_queue.py status"))
        self.assertEqual(self.start(add).finish(), added)
        worker = self.start(work)
        self.assertEqual(worker.read(len(first_results)), first_results)

        self.assertEqual(role(7001), b"master")
        subprocess.run(pages.find("queue.md", "kill -9"), shell=True, cwd=self.root, check=True, timeout=60)
        wait_for(lambda: b"master" in (role(7002), role(7003)), "new leader")
        with Connection(7000) as proxy:
            left = proxy.ask("XLEN", "jobs")
            wait_for(lambda: proxy.ask("XLEN", "jobs") < left - 1, "progress of the worker")

        worker.end(signal.SIGINT)
        self.start(pages.find("queue.md", work)).finish()
        self.assertEqual(self.start(status).finish(), counts)
        self.assertEqual(self.quickstart().returncode, 0)
        self.assertEqual(role(7001), b"master")
