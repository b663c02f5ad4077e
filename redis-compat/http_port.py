"""Requests to a node's HTTP port, which the test has stored in `node.http_port`."""

import urllib.error
import urllib.request


def get(node, path, timeout=20):
    """Returns the status and the body."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}{path}", timeout=timeout) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
