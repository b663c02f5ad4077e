"""A release of the chart in a namespace of its own, and a client that writes to it."""

import base64
import contextlib
import itertools
import json
import os
import random
import re
import shutil
import ssl
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

import api
from cluster import ROOT, wait_for
from manual import pages
from resp import Closed, Connection

LIMIT_S = 600
NODES = "app.kubernetes.io/name=redraft"
# Small enough for all pods to fit on the test machine.
SMALL = {"resources": {"requests": {"cpu": "10m", "memory": "64Mi"}},
         "configuration": "log-segment-size 8mb\ndisk-reserve 4mb\narchive-interval 1\nelection-timeout 3000\n"}
ACCOUNTS = [f"account:{number}" for number in range(16)]


def eventually(condition, what):
    return wait_for(condition, what, timeout=LIMIT_S, step=2)


def shell(script, environment=None, status=0):
    """Runs a script in the repository's root. Returns its output, followed by its errors if it has failed.
    With status None, any exit status will do."""
    done = subprocess.run(["bash", "-ec", script], cwd=ROOT, env={**os.environ, **(environment or {})}, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=2 * LIMIT_S)
    if status is not None and done.returncode != status:
        raise AssertionError(f"{script}\nended with status {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout + (done.stderr if done.returncode != 0 else "")


def recipe(part, page="kubernetes.md", **placeholders):
    """Returns commands of the manual. No terminal is there to answer a question, so --yes does."""
    text = re.sub(r"(kubectl exec) -it (.*)", r"\1 \2 --yes", pages.find(page, part))
    for placeholder, value in {"REGISTRY": "localhost", "TAG": "new", **placeholders}.items():
        text = re.sub(rf"\b{placeholder}\b", value, text)
    return text


class Release(unittest.TestCase):
    """Each test has a namespace that enforces the Pod Security Standard `restricted`."""

    numbers = itertools.count(1)

    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="redraft-"))
        self.addCleanup(shutil.rmtree, self.directory)
        self.environment = {"KUBECONFIG": shutil.copy(os.environ["KUBECONFIG"], self.directory),
                            **{f"HELM_{name}_HOME": str(self.directory) for name in ("CACHE", "CONFIG", "DATA")}}
        self.tls = None
        self.namespace = namespace = f"test-{os.getpid()}-{next(self.numbers)}"
        self.sh(f"kubectl create namespace {namespace}; kubectl config set-context --current --namespace {namespace}\n"
                f"kubectl label namespace {namespace} pod-security.kubernetes.io/enforce=restricted")
        self.addCleanup(self.sh, f"kubectl delete namespace {namespace} --wait=false")

    def tearDown(self):
        """Keeps the pods' states and logs, which the namespace takes with it."""
        Path(os.environ["REDRAFT_IMAGES"], "kubernetes", f"{self.id()}.log").write_text(self.sh(
            "kubectl get pods,jobs,pvc -o wide; kubectl get events\n"
            "kubectl logs -l app.kubernetes.io/instance --all-containers --prefix --ignore-errors --tail 200",
            status=None))

    def sh(self, script, status=0):
        return shell(script, self.environment, status)

    def follow(self, part, status=0, **placeholders):
        return self.sh(recipe(part, **placeholders), status)

    def get(self, what, group="api/v1"):
        return api.get(f"/{group}/namespaces/{self.namespace}/{what}")

    def jobs(self):
        return self.get("jobs", "apis/batch/v1")["items"]

    def values(self, **values):
        """Returns helm's option for these values and the small sizes."""
        file = self.directory / "values.json"
        file.write_text(json.dumps({**SMALL, **values}))
        return f"--values {file}"

    def install(self, **values):
        self.sh(f"{recipe('helm install redraft')} {self.values(**values)}")

    def pods(self, selector=NODES):
        return {pod["metadata"]["name"]: pod for pod in self.get(f"pods?labelSelector={selector}")["items"]}

    def ready_pods(self):
        return {name for name, pod in self.pods().items() if "deletionTimestamp" not in pod["metadata"] and
                any(one["type"] == "Ready" and one["status"] == "True" for one in pod["status"].get("conditions", []))}

    def incarnations(self):
        """Returns a value for each pod that changes when the pod or its server is restarted."""
        return {name: (pod["metadata"]["uid"], [one["restartCount"] for one in pod["status"]["containerStatuses"]])
                for name, pod in self.pods().items()}

    def connector(self, pod=None):
        """Returns a function that connects to the Service, or to the main port of a pod."""
        host = self.pods()[pod]["status"]["podIP"] if pod else self.get("services/redraft")["spec"]["clusterIP"]
        password = base64.b64decode(self.get("secrets/redraft")["data"]["password"])

        def connect():
            connection = Connection(6379, host, timeout=20)
            try:
                if self.tls:
                    connection.file.close()
                    connection.socket = self.tls.wrap_socket(connection.socket, server_hostname="redraft")
                    connection.file = connection.socket.makefile("rb")
                connection.ask("AUTH", password)
            except BaseException:
                connection.close()
                raise
            return connection
        return connect

    def trust(self, ca_file):
        self.tls = ssl.create_default_context(cafile=ca_file)

    def ask(self, *words, pod=None):
        with self.connector(pod)() as connection:
            return connection.ask(*words)

    def info(self, pod, section="raft"):
        """Returns no fields while the pod does not answer."""
        try:
            with self.connector(pod)() as connection:
                return connection.info(section)
        except (KeyError, OSError, Closed):
            return {}

    def await_healthy(self, nodes):
        options = re.search(r"redraft-admin (.*)status", self.sh("helm get notes redraft"))[1]

        def healthy():
            if len(self.ready_pods()) != nodes:
                return False
            status = self.sh(f"kubectl exec redraft-1 -- redraft-admin {options} status", status=None)
            return "The cluster is healthy" in status and len(re.findall(r" (leader|follower) ", status)) == nodes
        eventually(healthy, f"healthy cluster of {nodes} nodes")

    def lose_volumes(self, *pods):
        self.sh("kubectl delete " + " ".join([f"pvc/data-{pod}" for pod in pods] + [f"pod/{pod}" for pod in pods]))

    def assert_waiting(self, *pods):
        """Checks that the pods can find each other, serve nothing, and say why."""
        for pod in pods:
            eventually(lambda: self.info(pod).get("raft_role") == "waiting", f"waiting {pod}")
        for pod in pods:
            eventually(lambda: self.sh(f"kubectl exec {pods[0]} -- getent hosts {pod}.redraft-nodes", status=None)
                       .startswith(self.pods()[pod]["status"]["podIP"] + " "), f"address of {pod}")
        for pod in pods:
            self.assertIn("'bootstrap no'", self.sh(f"kubectl logs {pod}"))
            with self.assertRaisesRegex(RuntimeError, "CLUSTERDOWN.*'bootstrap no'"):
                self.ask("GET", "k", pod=pod)
        self.assertFalse(self.ready_pods() & set(pods))

    def not_joining(self, pods):
        """A new pod that has met an old member tries to join it, and is not ready, until a restore restarts it."""
        roles = {pod: eventually(lambda: self.info(pod).get("raft_role"), f"role of {pod}") for pod in pods}
        self.assertFalse(self.ready_pods() & set(pods))
        return [pod for pod in pods if roles[pod] != "joining"]

    def await_jobs(self):
        eventually(lambda: all(job["status"].get("succeeded") for job in self.jobs()), "finished jobs")


class Writes:
    """While it is entered, a thread writes numbered keys and moves money between accounts, ten times a second."""

    def __init__(self, connect):
        self.connect, self.acknowledged, self.numbers = connect, [], itertools.count()
        self.random, self.stop = random.Random(1), threading.Event()

    def __enter__(self):
        self.stop.clear()
        self.thread = threading.Thread(target=self.write)
        self.thread.start()
        try:
            self.await_more()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.thread.join()

    def write(self):
        while not self.stop.wait(0.1):
            with contextlib.suppress(OSError, Closed, RuntimeError), self.connect() as connection:
                while not self.stop.wait(0.1):
                    key = f"key:{next(self.numbers)}"
                    connection.ask("SET", key, key)
                    self.acknowledged.append(key)
                    source, target = self.random.sample(ACCOUNTS, 2)
                    for words in (["MULTI"], ["DECRBY", source, 7], ["INCRBY", target, 7], ["EXEC"]):
                        connection.ask(*words)

    def await_more(self):
        count = len(self.acknowledged)
        eventually(lambda: len(self.acknowledged) >= count + 20, "acknowledged writes")

    def read(self, keys):
        def values():
            with self.connect() as connection:
                return connection.ask("MGET", *keys)
        return eventually(values, "reply to MGET")

    def missing(self, keys=None):
        keys = list(self.acknowledged if keys is None else keys)
        return [key for key, value in zip(keys, self.read(keys)) if value != key.encode()]

    def check(self, keys=None):
        """Fails if an acknowledged write, or one of `keys`, is lost, or if only half of a transfer is there."""
        missing, balances = self.missing(keys), [int(value or 0) for value in self.read(ACCOUNTS)]
        assert not missing, f"{len(missing)} acknowledged writes are lost: {missing[:10]}"
        assert sum(balances) == 0 and any(balances), f"the balances are {balances}"
