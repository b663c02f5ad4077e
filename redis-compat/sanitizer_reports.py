"""Collects the reports of ASan, UBSan and TSan from all processes that a suite starts.

A test may kill a server, or expect a tool to fail, so exit statuses do not reveal a report. The sanitizers are told
through the environment to write each report to a file. Programs without sanitizers ignore these variables.
"""

import os
import shutil
import tempfile
from pathlib import Path

OPTIONS = {"ASAN_OPTIONS": "", "UBSAN_OPTIONS": "print_stacktrace=1", "TSAN_OPTIONS": "second_deadlock_stack=1"}
# OpenSSL loads a certificate of tls-ca-cert-dir in the first handshake that needs it, and publishes its key id with an
# atomic flag. TSan cannot see that flag, and would report the comparison of the id in another thread.
TSAN_SUPPRESSIONS = "race:^ASN1_STRING_cmp$\n"


class SanitizerReports:
    def __init__(self) -> None:
        self.directory = Path(tempfile.mkdtemp(prefix="sanitizer-reports-"))
        self.directory.chmod(0o1777)  # some tests run a server as another user
        for name, options in OPTIONS.items():
            os.environ[name] = f"{options}:{os.environ.get(name, '')}:log_path={self.directory}/report"
        suppressions = self.directory / "suppressions"
        suppressions.write_text(TSAN_SUPPRESSIONS)
        os.environ["TSAN_OPTIONS"] = f"suppressions={suppressions}:{os.environ['TSAN_OPTIONS']}"

    def take(self) -> list[str]:
        """Returns the reports that were written since the last call, one for each process."""
        reports = []
        for path in sorted(self.directory.glob("report.*")):
            reports.append(f"sanitizer report of process {path.suffix[1:]}:\n{path.read_text(errors='replace')}")
            path.unlink()
        return reports

    def close(self) -> None:
        shutil.rmtree(self.directory)
