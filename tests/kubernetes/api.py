"""Reads from the API server that with-kubernetes starts. This takes far less CPU time than kubectl."""

import functools
import json
import os
import ssl
import urllib.request
from pathlib import Path

ADDRESS = "10.77.0.1"


@functools.cache
def opener():
    context = ssl.create_default_context(cafile=Path(os.environ["KUBECONFIG"]).with_name("certs") / "apiserver.crt")
    return urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))


def get(path):
    request = urllib.request.Request(f"https://{ADDRESS}:6443{path}", headers={"Authorization": "Bearer test"})
    with opener().open(request, timeout=60) as response:
        return json.load(response)
