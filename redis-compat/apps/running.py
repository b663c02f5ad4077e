"""Runs the applications of defaults/, and watches their output and their exit statuses."""

import contextlib
import os
import re
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import die_with_parent, wait_for

HERE = Path(__file__).resolve().parent
COMPLAINT = re.compile(r"Error|ERROR|WARN|CRITICAL|Traceback|INDOUBT")


class RunningApplications(unittest.TestCase):
    def start_all(self, commands, port, **environment):
        """Starts the applications at `port`. `commands` has the command of each process, by application."""
        self.environment = {**os.environ, "PROXY_PORT": str(port), "REDIS_URL": f"redis://127.0.0.1:{port}",
                            **environment}
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.processes = {name: [self.start(name, command) for command in commands[name]] for name in commands}

    def start(self, name, command):
        with open(self.directory / name, "ab") as output:
            process = self.enterContext(subprocess.Popen(
                command, env=self.environment, cwd=HERE / "defaults", stdin=subprocess.PIPE, stdout=output,
                stderr=output, start_new_session=True, preexec_fn=die_with_parent))

        def kill_with_children():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        self.addCleanup(kill_with_children)
        return process

    def output(self, name):
        return (self.directory / name).read_text(errors="replace")

    def failures(self):
        """Returns the output of each application that has logged an error or ended."""
        found = []
        for name, processes in self.processes.items():
            output, statuses = self.output(name), [process.poll() for process in processes]
            complaint = None if "RECONNECTS" in self.environment else COMPLAINT.search(output)
            if complaint or any(status is not None for status in statuses):
                start = max(0, complaint.start() - 200 if complaint else len(output) - 3000)
                found.append(f"--- {name}, exit statuses {statuses}\n{output[start:start + 3000]}")
        return "\n".join(found)

    def wait_for_all(self, condition, what):
        for name in self.processes:
            wait_for(lambda: self.failures() or condition(name), f"{what} of {name}", 90, 0.1)
        if failures := self.failures():
            self.fail(failures)

    def produced(self, name):
        line = re.search(r"^produced (\d+)\n", self.output(name), re.MULTILINE)
        return line and int(line[1])
