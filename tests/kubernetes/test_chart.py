"""Follows docs/operate/kubernetes.md under a real Kubernetes, while a client writes through the Service."""

import binascii
import datetime
import time

from release import Release, Writes, eventually, recipe

OLD_CHART = "78a8cbe9"  # release 0.3.0, which bootstraps without redraft-admin
FIRST = ["redraft-1", "redraft-2", "redraft-3"]
SECOND = ["redraft-shard2-1", "redraft-shard2-2", "redraft-shard2-3"]
UPGRADE = "helm upgrade redraft packaging/helm --reuse-values"
IMAGE = {"repository": "localhost/redraft", "tag": "new"}


class GoodDays(Release):
    def test_an_upgrade_from_0_6_0_keeps_all_writes_and_ends_bootstrapping(self):
        self.sh(f"git archive {OLD_CHART} packaging/helm docs/operate/monitoring | tar -x -C {self.directory}")
        values = self.values(shards=2, image={**IMAGE, "tag": "0.6.0"}, backup={"enabled": True})
        # The image of 0.6.0 has only the server here, so the hook that divides the slots cannot run.
        self.sh(f"helm install redraft {self.directory}/packaging/helm {values} --no-hooks")
        eventually(lambda: len(self.ready_pods()) == 6, "ready pods")
        eventually(lambda: self.ask("CLUSTER", "REBALANCE", pod="redraft-1"), "rebalance")
        with Writes(self.connector()) as writes:
            self.follow("--set image.tag=TAG")
            self.await_healthy(6)
            eventually(lambda: all(self.info(pod).get("raft_cluster_level") == "7" for pod in FIRST + SECOND), "level")
            writes.await_more()
        writes.check()
        self.assertNotIn("bootstrap", " ".join(job["metadata"]["name"] for job in self.jobs()))
        self.follow("kubectl delete pvc,pod")
        self.assert_waiting(*FIRST)
        self.assert_waiting(*SECOND)

    def test_the_extras_reach_the_pods_and_machines_are_drained_one_at_a_time(self):
        self.sh("kubectl create priorityclass database --value 1000")
        self.addCleanup(self.sh, "kubectl delete priorityclass database; kubectl uncordon n1 n2 n3")
        mounts = [{"name": "notes", "mountPath": "/notes"}]
        helper = {"image": "localhost/redraft:new", "volumeMounts": mounts,
                  "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}}
        self.install(priorityClassName="database", commonLabels={"team": "shop"}, podAnnotations={"a": "b"},
                     extraEnv=[{"name": "GREETING", "value": "hello"}], extraVolumeMounts=mounts,
                     extraVolumes=[{"name": "notes", "emptyDir": {}}],
                     initContainers=[{**helper, "name": "first", "command": ["touch", "/notes/first"]}],
                     sidecars=[{**helper, "name": "beside", "command": [
                         "sh", "-c", "touch /notes/beside; trap exit TERM; sleep infinity & wait"]}])
        self.await_healthy(3)
        self.assertIn("The cluster is healthy", self.follow("redraft-admin status"))
        self.assertEqual(self.sh("kubectl exec redraft-1 -- sh -c 'echo $GREETING /notes/*'"),
                         "hello /notes/beside /notes/first\n")
        pods = self.pods("app.kubernetes.io/name=redraft,team=shop")
        self.assertEqual(list(pods), FIRST)
        for name, pod in pods.items():
            self.assertEqual((pod["spec"]["priority"], pod["metadata"]["annotations"]["a"]), (1000, "b"))
            self.assertEqual(self.info(name, "server")["availability_zone"], pod["spec"]["nodeName"].replace("n", "z"))

        leader, = (name for name in FIRST if self.info(name)["raft_role"] == "leader")
        machine = pods[leader]["spec"]["nodeName"]
        with Writes(self.connector()) as writes:
            self.follow("kubectl drain", MACHINE=machine)
            writes.await_more()
            second = recipe("kubectl drain", MACHINE=min({"n1", "n2", "n3"} - {machine}))
            self.assertIn("disruption budget", self.sh(f"{second} --timeout 8s", status=1))
            self.sh("kubectl uncordon n1 n2 n3")
            self.await_healthy(3)
            writes.await_more()
        writes.check()

    def test_replicas_go_up_and_down(self):
        self.install(placement={"separateMachines": False})
        with Writes(self.connector()) as writes:
            self.follow("kubectl delete pvc/data-redraft-2")  # its new id is 4, which is also a new pod's ordinal
            self.await_healthy(3)
            before = self.incarnations()
            self.follow("--set replicas=5")
            self.await_healthy(5)
            self.sh(f"kubectl exec redraft-1 -- redraft-admin leader transfer {self.info('redraft-5')['raft_node_id']}")
            lower, delete_claims = recipe("--set replicas=3").splitlines()
            self.sh(lower)
            self.await_healthy(3)
            self.assertIn("delete the claim data-redraft-4", self.follow("--set replicas=5", status=1))
            self.sh(delete_claims)
            self.assertEqual(self.incarnations(), before)
            writes.await_more()
        writes.check()

    def test_a_single_node_grows_and_a_rollback_shrinks_it(self):
        self.install(replicas=1)
        with Writes(self.connector()) as writes:
            self.sh(f"{UPGRADE} --set replicas=3 --wait")
            self.await_healthy(3)
            self.sh("helm rollback redraft 1 --wait")
            self.await_healthy(1)
            writes.await_more()
        writes.check()


class Bootstrapping(Release):
    def test_a_lost_cluster_waits_through_upgrades_and_rollbacks(self):
        self.install()
        self.await_jobs()
        self.follow("kubectl delete pvc,pod")
        self.sh(f"{UPGRADE} --set jobs.podLabels.a=b; helm rollback redraft 1")
        self.await_jobs()
        self.assert_waiting(*FIRST)
        self.follow("redraft-admin bootstrap")
        self.await_healthy(3)

    def test_an_installation_that_was_stuck_is_bootstrapped_after_the_fix(self):
        self.sh(f"helm install redraft packaging/helm {self.values(image=IMAGE, placement={'zones': 4})}")
        self.sh(f"{UPGRADE} --set placement.zones=3; kubectl delete pod -l app.kubernetes.io/name=redraft")
        self.await_healthy(3)

    def test_a_new_installation_keeps_the_volumes_and_does_not_replace_a_lost_shard(self):
        self.install(replicas=1)
        with Writes(self.connector()) as writes:
            self.follow("--set shards=2")
            writes.await_more()
        self.sh("helm uninstall redraft --wait")
        self.install(replicas=1, shards=2)
        writes.connect = self.connector()
        writes.check()
        self.sh("helm uninstall redraft --wait; kubectl delete pvc data-redraft-1")
        self.sh(f"helm install redraft packaging/helm {self.values(image=IMAGE, replicas=1, shards=2)} --no-hooks")
        self.await_jobs()
        self.assert_waiting("redraft-1")

    def test_manifests_that_were_rendered_without_the_cluster(self):
        self.sh("kubectl create secret generic redraft --from-literal password=a --from-literal cluster-secret=b")

        def sync(**values):
            """Does what Argo CD does: it runs the hook first, and applies the rest."""
            render = "helm template redraft packaging/helm --kube-version 1.34 " + self.values(
                image=IMAGE, auth={"existingSecret": "redraft"}, **values)
            self.sh(f"{render} --show-only templates/shrink.yaml | kubectl replace --force -f -")
            self.await_jobs()
            self.sh(f"{render} --no-hooks | kubectl apply -f -")
            self.await_jobs()
        sync()
        eventually(lambda: len(self.ready_pods()) == 3, "ready pods")
        with Writes(self.connector()) as writes:
            sync(replicas=1, bootstrap=False)
            eventually(lambda: list(self.pods()) == ["redraft-1"], "single pod")
            writes.await_more()
        writes.check()
        self.lose_volumes("redraft-1")
        sync(replicas=1, bootstrap=False, jobs={"podLabels": {"a": "b"}})
        self.assert_waiting("redraft-1")


class Disasters(Release):
    def back_up(self):
        self.follow("kubectl create job")
        self.await_jobs()
        self.sh("kubectl delete job redraft-backup-now")

    def restore(self, part, **placeholders):
        self.follow(part, **placeholders)
        self.assertIn("Restoring /", self.follow("kubectl logs"))
        self.assertNotIn("restore", " ".join(job["metadata"]["name"] for job in self.jobs()))
        self.await_healthy(6)

    def await_archived(self):
        now = time.time()
        for pod in FIRST[:2] + SECOND[:2]:
            eventually(lambda: int(self.info(pod, "persistence").get("archive_restorable_to", 0)) > now, "archive")

    def test_all_shards_come_back_from_the_archive_and_from_a_backup_over_tls(self):
        # The image has the only redraft-admin that this test is sure to have.
        self.install(replicas=1)
        create, secret = recipe("redraft-admin cert create").split("\n", 1)
        self.sh(f"kubectl exec redraft-1 -- sh -ec 'cd /tmp; {create} >&2; tar -c tls' | tar -x -C {self.directory}\n"
                f"helm uninstall redraft --wait; kubectl delete pvc data-redraft-1; cd {self.directory}; {secret}")
        self.trust(self.directory / "tls/ca.crt")
        self.install(shards=2, tls={"existingSecret": "redraft-tls"}, backup={"enabled": True},
                     archive={"enabled": True, "storageClass": "shared"})
        with Writes(self.connector()) as writes:
            before_backup = list(writes.acknowledged)
            self.back_up()
            writes.await_more()
            before_mistake = list(writes.acknowledged)
            writes.await_more()
            moment = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
            writes.await_more()
            self.ask("FLUSHALL")
            writes.await_more()
            self.await_archived()
            self.follow("kubectl delete pvc,pod")
        self.assert_waiting(*self.not_joining(FIRST))
        self.restore("restore.from=/archive", TIME=moment)
        writes.check(before_mistake)

        with writes:
            self.follow("kubectl delete pvc,pod")
        self.restore("restore.from=/backup --wait")
        writes.check(before_backup)
        self.assertIn(before_mistake[-1], writes.missing())

    def test_one_shard_comes_back_and_a_lost_quorum_is_recovered(self):
        self.install(shards=2, backup={"enabled": True})
        with Writes(self.connector()) as writes:
            before_backup = list(writes.acknowledged)
            self.back_up()
            writes.await_more()
            self.lose_volumes(*SECOND[1:])
            eventually(lambda: self.info(SECOND[1]).get("raft_role") == "joining", "pod that tries to join")
            self.lose_volumes(SECOND[0])
            self.assert_waiting(SECOND[0])
            self.assertEqual(self.ready_pods(), set(FIRST))
            self.restore("restore.shard=2")
            writes.await_more()
        lost = writes.missing()
        self.assertTrue(lost)
        self.assertEqual(set(lost) & set(before_backup), set())
        ranges = self.ask("CLUSTER", "SLOTS", pod="redraft-1")
        second = [(first, last) for first, last, *nodes in ranges if "shard2" in str(nodes)]
        for key in lost:
            slot = binascii.crc_hqx(key.encode(), 0) % 16384
            self.assertTrue(any(first <= slot <= last for first, last in second), f"{key} was on the first shard")

        self.ask("FLUSHALL")  # the restored shard has lost its half of later transfers
        with Writes(self.connector()) as writes:
            # A survivor that is the leader has every acknowledged write.
            self.ask("CONFIG", "SET", "leader-priority", 1, pod="redraft-1")
            eventually(lambda: self.info("redraft-1")["raft_role"] == "leader", "leadership")
            self.lose_volumes("redraft-2", "redraft-3")
            eventually(lambda: self.info("redraft-2") and self.info("redraft-3"), "empty pods")
            self.follow("redraft-admin recover")
            self.await_healthy(6)
            writes.await_more()
        writes.check()
