"""Runs the image and the compose file under podman, with the commands of the manual."""

import os
import unittest

from release import Writes, eventually, recipe, shell
from resp import Connection

SECRETS = {"REDRAFT_PASSWORD": "a b", "REDRAFT_CLUSTER_SECRET": "c"}


def setUpModule():
    shell(f"podman load --input {os.environ['REDRAFT_IMAGES']}/new.tar; podman tag localhost/redraft:new redraft")


def ask(*words):
    with Connection(6379, timeout=5) as connection:
        return connection.ask(*words)


class Podman(unittest.TestCase):
    def test_the_image_keeps_its_data_in_the_volume(self):
        run = recipe("podman run", "install.md").splitlines()[-1].replace("podman run", "podman run --detach")
        self.addCleanup(shell, "podman rm --all --force")
        for count in (1, 2):
            container = shell(run).strip()
            eventually(lambda: ask("DBSIZE") is not None, "server")
            self.assertEqual(ask("INCR", "n"), count)
            self.assertEqual(shell(f"podman exec {container} stat -c %u /proc/1 /data/identity"), "999\n999\n")
            self.assertEqual(shell(f"podman stop {container} >&2; podman wait {container}"), "0\n")

    def test_the_compose_file_survives_the_loss_of_each_container(self):
        def connect():
            connection = Connection(6380, timeout=20)
            connection.call("AUTH", SECRETS["REDRAFT_PASSWORD"])
            return connection
        self.addCleanup(shell, "podman rm --all --force")
        up = recipe("docker compose").replace("docker compose", "docker-compose")
        shell(f"{up} --no-build --pull never", SECRETS)
        with Writes(connect) as writes:
            for number in (1, 2, 3):
                container = f"redraft-redraft-{number}-1"
                shell(f"podman stop --time 0 {container}; podman start {container}")
                eventually(lambda: "is healthy" in shell(f"podman exec {container} redraft-admin status", status=None),
                           "healthy cluster")
                shell(f"podman healthcheck run {container}")
                writes.await_more()
        writes.check()
