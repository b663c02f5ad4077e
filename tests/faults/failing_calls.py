"""The test's side of failing_calls.c. It records the system calls that a server makes on its data directory, and makes
one of them fail."""

import errno
from collections import Counter
from typing import NamedTuple

from cluster import BUILD

LIBRARY = BUILD / "libfailing_calls.so"
IN_PART = 0  # used instead of an errno: the read or write transfers only half of its bytes

# The errors that the man pages list and that a correct program can get. The first ones are tried in every run.
ERRORS = {
    "open": ["EIO", "EMFILE", "EACCES", "EINTR", "ENFILE", "ENOENT", "ENOMEM", "EPERM", "EROFS"],
    "create": ["ENOSPC", "EMFILE", "EACCES", "EDQUOT", "EINTR", "ENFILE", "ENOMEM", "EPERM", "EROFS"],
    "close": ["EIO", "EINTR", "ENOSPC", "EDQUOT"],
    "pread": ["EIO", "IN_PART", "EINTR", "EINVAL"],
    "pwritev": ["EIO", "ENOSPC", "IN_PART", "EINTR", "EDQUOT", "EFBIG", "EINVAL", "EPERM", "EROFS"],
    "fdatasync": ["EIO", "EINTR", "ENOSPC", "EDQUOT", "EINVAL", "EROFS"],
    "fsync": ["EIO", "EINTR", "ENOSPC", "EDQUOT", "EINVAL", "EROFS"],
    "ftruncate": ["EIO", "EINTR", "EFBIG", "EPERM", "EROFS"],
    "flock": ["ENOLCK", "EINTR", "EWOULDBLOCK"],
    "fstat": ["EIO", "ENOMEM", "EOVERFLOW"],
    "statx": ["EPERM", "ENOMEM"],
    "rename": ["EIO", "ENOSPC", "EACCES", "EBUSY", "EDQUOT", "ENOMEM", "EPERM", "EROFS"],
    "unlink": ["EIO", "EACCES", "EBUSY", "ENOMEM", "EPERM", "EROFS"],
    "mkdir": ["EACCES", "ENOSPC", "EDQUOT", "EIO", "ENOMEM", "EPERM", "EROFS"],
    "access": ["EIO", "EACCES", "ELOOP", "ENOMEM"],
    "statvfs": ["EIO", "EINTR", "ENOMEM", "ENOSYS", "EOVERFLOW"],
    "opendir": ["EMFILE", "EACCES", "ENFILE", "ENOMEM"],
    "readdir": ["EIO"],
}


class Failure(NamedTuple):
    call: str
    path: str
    number: int
    error: str

    @property
    def code(self):
        return IN_PART if self.error == "IN_PART" else getattr(errno, self.error)

    def __str__(self):
        return f"{self.call} {self.path}, number {self.number}: {self.error}"


def environment(directory, trace, failure=None):
    """Returns the environment for a server with this data directory. `trace` records all calls or, if there is a
    failure, those of its kind. Calls that it has from an earlier start count towards the failure's number."""
    variables = {"LD_PRELOAD": str(LIBRARY), "FAILING_DIRECTORY": str(directory), "FAILING_TRACE": str(trace)}
    if failure:
        number = failure.number - count(trace).total()
        variables["FAILING_CALL"] = f"{failure.call} {failure.path} {number} {failure.code}"
    return variables


def count(trace):
    """Returns {(call, path): count} from the trace of a server that ran without a failure."""
    return Counter(tuple(line.split(" ", 1)) for line in trace.read_text().splitlines())


def every_failure(counts):
    return [Failure(call, path, number, error) for (call, path), times in sorted(counts.items())
            for number in range(1, times + 1) for error in ERRORS[call]]


def first_or_middle(counts, errors):
    """Returns a sample of failures that covers every call on every kind of file. It alternates between the first
    occurrence of a call and one in the middle."""
    return [Failure(call, path, (times + 1) // 2 if turn % 2 else 1, error)
            for turn, ((call, path), times) in enumerate(sorted(counts.items())) for error in ERRORS[call][:errors]]
