"""redraft-admin init and install, and the first recipe of deploy.md as printed."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from admin.admin_tool import ask, run
from cluster import ADMIN, BUILD, ROOT, SERVER, SLOWDOWN
from manual import pages

SERVICE_ID = 4242


def contents(folder):
    return {path.relative_to(folder): path.read_text() for path in folder.rglob("*") if path.is_file()}


class Init(unittest.TestCase):
    def setUp(self):
        self.setup = Path(self.enterContext(tempfile.TemporaryDirectory())) / "setup"
        ask("init", "127.0.0.2", "127.0.0.3:7000", "::1", "--dir", self.setup)

    def test_each_machine_gets_only_its_own_secrets(self):
        secret, key = ((self.setup / name).read_text().strip() for name in ("cluster-secret", "ca.key"))
        for folder in ("127.0.0.2", "127.0.0.3-7000", "::1", "proxy"):
            text = "".join(contents(self.setup / folder).values())
            self.assertNotIn(key, text)
            self.assertEqual(secret in text, folder != "proxy")
        self.assertEqual([path for path in (self.setup, *self.setup.rglob("*")) if path.stat().st_mode & 0o77], [])

    def test_the_setup_has_one_copy_of_each_secret(self):
        for name in ("password", "cluster-secret", "proxy-secret"):
            secret = (self.setup / name).read_text().strip()
            copies = [self.setup / path for path, text in contents(self.setup).items() if secret in text]
            self.assertEqual(len({path.stat().st_ino for path in copies}), 1, name)

    def test_nothing_is_overwritten_and_a_failure_leaves_nothing(self):
        before = contents(self.setup)
        for words, status in ((("127.0.0.9",), 1), (("127.0.0.9", "127.0.0.2", "--meet", "::1"), 1),
                              (("127.0.0.9", "--join", "127.0.0.9"), 64), (("localhost", "LOCALHOST"), 64),
                              (("::1", "[::1]:8379"), 64), (("127.0.0.9:17001", "127.0.0.9:7001"), 64),
                              (("127.0.0.9", "--archive-dir", "mnt/backup"), 64),
                              (("127.0.0.9", "127.0.0.9", "--meet", "127.0.0.2"), 64), (("../up",), 64),
                              (("127.0.0.9:60000",), 64), (("proxy", "--join", "127.0.0.2"), 1)):
            self.assertEqual(run("init", *words, "--dir", self.setup)[0], status, words)
            self.assertEqual(contents(self.setup), before)


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class AsPrinted(unittest.TestCase):
    """All processes are in namespaces of the test's own, and end with its shell."""

    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.top.chmod(0o755)
        (self.top / "bin").mkdir()
        for program in (SERVER, ADMIN):
            shutil.copy(program, self.top / "bin")
        for name in ("ssh", "systemctl"):
            shutil.copy(Path(__file__).with_name("machine.bash"), self.top / "bin" / name)
        for host in "127.0.1.1 127.0.1.2 127.0.1.3 127.0.1.4 127.0.1.9 127.0.2.1 127.0.2.2 127.0.2.3".split():
            self.install_package(self.top / host)

    @staticmethod
    def install_package(root):
        for name in ("run/systemd/system", "mnt", "etc/redraft", "var/lib/redraft", "var/log/redraft"):
            (root / name).mkdir(parents=True)
            if name.endswith("redraft"):
                os.chown(root / name, SERVICE_ID, SERVICE_ID)
        (root / "etc/passwd").write_text(f"root:x:0:0::/:/bin/sh\nredraft:x:{SERVICE_ID}:{SERVICE_ID}::/:/bin/false\n")
        (root / "etc/group").write_text(f"root:x:0:\nredraft:x:{SERVICE_ID}:\n")
        for name in ("redraft.conf", "redraft-proxy.conf"):
            shutil.copy(ROOT / "packaging" / name, root / "etc/redraft")
        with open(root / "etc/redraft/redraft.conf", "a") as file:
            file.write("# The operator has looked at this file.\n")

    def paste(self, script):
        script = script.replace("10.0.0.", "127.0.1.").replace("10.0.1.", "127.0.2.")
        variables = {**os.environ, "PATH": f"{self.top}/bin:{os.environ['PATH']}:/usr/sbin", "MACHINES": self.top,
                     "UNITS": BUILD / "packaging"}
        done = subprocess.run(["unshare", "--net", "--pid", "--kill-child", "--mount-proc", "bash", "-e", "-o",
                               "pipefail", "-c", f"ip link set lo up\n{script}"], cwd=self.top, env=variables,
                              text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=300 * SLOWDOWN, check=False)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_ten_commands_lead_to_a_write_and_init_adds_a_member_and_a_shard(self):
        first = pages.find("deploy.md", "redraft-setup/admin bootstrap")
        self.assertLessEqual(len(first.splitlines()), 10)
        output = self.paste(f"""{first}
            redraft-admin init 10.0.0.4 --join 10.0.0.1
            {pages.find("deploy.md", "--meet")}
            for host in 10.0.0.4 10.0.1.1 10.0.1.2 10.0.1.3; do
              ssh $host sudo redraft-admin install $PWD/redraft-setup/$host
            done
            redraft-setup/admin bootstrap --nodes 10.0.1.1:6379
            redraft-setup/admin shard rebalance
            for _ in {{1..300}}; do redraft-setup/admin status >status && break || sleep 0.2; done
            cat status
            ln -s redraft-setup/cli link
            ./link -h 10.0.0.2 CONFIG GET tls-cluster | grep -x yes
            ssh 10.0.0.9 redis-cli --askpass GET hello <redraft-setup/password""")
        self.assertRegex(output, r"(?s)OK\n.*127.0.1.4:6379 +follower.*The cluster is healthy.*world\n$")
        node = self.top / "127.0.1.1"
        self.assertEqual({path.stat().st_uid for path in (*node.glob("etc/redraft/tls/*"), *node.glob("mnt/backup/*"))},
                         {SERVICE_ID})

    def test_a_stale_folder_brings_no_password_or_secret_back(self):
        output = self.paste("""
            redraft-admin init 10.0.0.1 && cp -r redraft-setup stale
            ssh 10.0.0.1 redraft-admin install $PWD/redraft-setup/10.0.0.1
            redraft-setup/admin bootstrap
            redraft-setup/cli CONFIG SET requirepass another proxy-secret of-the-proxies
            echo another >redraft-setup/password
            redraft-setup/cli CONFIG REWRITE
            for option in '' --replace-secrets; do
              ssh 10.0.0.1 redraft-admin install $PWD/stale/10.0.0.1 --yes $option
              for _ in {1..300}; do redraft-setup/cli SET key value | grep -x OK && break || sleep 0.2; done
              redraft-setup/cli GET key | grep -x value
              stale/cli GET key | grep NOAUTH
              [ "$option" ] || grep -x of-the-proxies 10.0.0.1/etc/redraft/proxy-secret
            done""")
        self.assertIn("this machine keeps its requirepass, proxy-secret", output)

    def test_other_files_are_replaced_only_after_a_question_and_the_check_has_the_rights_of_the_service(self):
        output = self.paste("""
            redraft-admin init 10.0.0.1 --dir one && redraft-admin init 10.0.0.1 --dir two
            install() { ssh 10.0.0.1 redraft-admin install --no-start $PWD/$1/10.0.0.1 $2; }
            check() { ssh 10.0.0.1 redraft-admin config check /etc/redraft/redraft.conf; }
            install one && install one
            if install two; then exit 1; fi
            install two --yes
            cmp one/password 10.0.0.1/etc/redraft/password.previous && cmp two/password 10.0.0.1/etc/redraft/password
            check
            chown root:root 10.0.0.1/etc/redraft/tls/node.key
            if check; then exit 1; fi""")
        self.assertRegex(output, r"(?s)is valid.*node.key.*as the user redraft")

    # Defines `node HOST COMMAND...`, which runs the command with the folder `disk` mounted at /mnt/backup.
    SHARED_DISK = """
        node() { ssh $1 sh -ec "mount --bind $PWD/disk /mnt/backup; ${*:2}"; }
        archives() {
          for _ in {1..300}; do [ $(find disk -name newest | wc -l) = $1 ] && return || sleep 0.2; done
          false
        }
        mkdir -p disk 10.0.0.{1,2,3}/mnt/backup
        """

    def test_nodes_with_different_user_ids_share_the_archive(self):
        for mount in ("true", "mount -t ramfs none disk"):  # ramfs has no ACLs
            with self.subTest(mount):
                self.setUp()
                self.paste(f"""{self.SHARED_DISK}
                    {mount}
                    chown 4000:4000 disk && chmod 750 disk
                    sed -i s/{SERVICE_ID}/4343/g 10.0.0.2/etc/{{passwd,group}}
                    chown 4343 10.0.0.2/var/*/redraft
                    redraft-admin init 10.0.0.1 10.0.0.2 --archive-dir /mnt/backup
                    for host in 10.0.0.1 10.0.0.2; do node $host redraft-admin install $PWD/redraft-setup/$host; done
                    redraft-setup/admin bootstrap
                    archives 2
                    [ $(stat -c %u:%g disk) = 4000:4000 ]
                    if grep -r /mnt 10.0.0.1/etc/systemd; then exit 1; fi
                    redraft-admin verify disk""")

    def test_a_node_starts_without_the_volume_and_archives_once_it_is_mounted(self):
        output = self.paste(f"""{self.SHARED_DISK}
            echo 'backup:/redraft /mnt/backup nfs nofail 0 0' >10.0.0.1/etc/fstab
            chmod 777 disk 10.0.0.1/mnt/backup
            redraft-admin init 10.0.0.1 --archive-dir /mnt/backup
            ssh 10.0.0.1 sh -ec "redraft-admin install $PWD/redraft-setup/10.0.0.1
              redraft-setup/admin bootstrap
              redraft-setup/cli SET key value | grep -x OK
              for _ in \\$(seq 300); do redraft-setup/admin status | grep 'is not mounted' && break || sleep 0.2; done
              mount --bind $PWD/disk /mnt/backup"
            archives 1
            [ -z "$(ls 10.0.0.1/mnt/backup)" ]""")
        self.assertRegex(output, r"(?s)unable to archive: the volume /mnt/backup is not mounted.*archive is failing")

    def test_status_names_a_unit_that_needs_the_archive(self):
        output = self.paste("""
            redraft-admin init 10.0.0.1 --archive-dir /mnt/backup/redraft
            install() { ssh 10.0.0.1 redraft-admin install $PWD/redraft-setup/10.0.0.1 $1; }
            status() { ssh 10.0.0.1 redraft-setup/admin status 2>&1; }
            install --no-start
            cd 10.0.0.1/etc/systemd/system/redraft-server.service.d
            printf '[Unit]\\nRequiresMountsFor="/mnt/backup/redraft"\\n' >archive.conf
            printf '[Unit]\\nRequiresMountsFor=/var/lib/redraft\\n' >override.conf
            printf '[Service]\\nReadWritePaths=/mnt/backup\\n' >>override.conf
            cd - >/dev/null
            status || true
            echo then
            install
            redraft-setup/admin bootstrap
            redraft-setup/admin status
            echo then
            chmod 750 10.0.0.1/etc/systemd/system/redraft-server.service.d  # as release 0.6.0 has made it
            redraft-setup/cli BGSAVE  # the archiver looks at the units after each pass
            for _ in {1..300}; do redraft-setup/admin status | grep archive.conf && break || sleep 0.2; done""")
        down, running, unreadable = output.split("\nthen\n")
        self.assertIn("Node 1 cannot start while the archive's volume is missing", unreadable)
        self.assertIn('redraft-server.service.d/archive.conf has RequiresMountsFor="/mnt/backup/redraft"', down)
        self.assertNotIn("archive.conf", running)
        for text in (down, running):
            self.assertIn("override.conf has ReadWritePaths=/mnt/backup", text)
