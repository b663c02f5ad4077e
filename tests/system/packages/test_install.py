"""The files from `cmake --install` and from the Debian package must run outside the source tree."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent.parent / "start"))

from cluster import BUILD, ROOT, SERVER  # noqa: E402
from single import SingleNode  # noqa: E402

EXAMPLE = ROOT / "packaging/redraft.conf"


class Install(SingleNode):
    def command(self, *options, config=None):
        return [str(word) for word in (self.directory / "usr/bin/redraft-server", *options)]

    def test_the_installed_program_serves_with_the_installed_configuration(self):
        subprocess.run(["cmake", "--install", BUILD, "--prefix", self.directory / "usr"], check=True,
                       stdout=subprocess.DEVNULL)
        log = self.directory / "server.log"
        node = self.start(self.directory / "usr/share/doc/redraft-server/redraft.conf", "--port", self.port,
                          "--dir", self.directory / "data", "--logfile", log)
        with node.connect() as connection:
            self.assertEqual(connection.ask("SET", "k", "v"), b"OK")
        self.assertEqual(node.stop(), 0)
        self.assertIn("ready to exit", log.read_text())


class Examples(SingleNode):
    def test_every_directive_that_the_file_names_exists(self):
        names = re.findall(r"^(?:# )?([a-z-]+) [^ ]+(?: -::[*1])?$", EXAMPLE.read_text(), re.MULTILINE)
        self.assertLessEqual({"bind", "port", "dir", "requirepass", "join", "initial-cluster", "http-port"}, set(names))
        with self.start().connect() as connection:
            for name in names:
                self.assertEqual(len(connection.ask("CONFIG", "GET", name)), 2, name)


@unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "only with --long")
class Clone(SingleNode):
    def test_a_clone_from_a_local_url_builds(self):
        clone = self.directory / "clone"
        subprocess.run(["git", "clone", "--quiet", "--depth", "1", f"file://{ROOT}", clone], check=True)
        subprocess.run([clone / "cmake/build", "release", "redraft-server"], check=True, stdout=subprocess.DEVNULL)
        version = subprocess.run([clone / "build/release/redraft-server", "--version"], stdout=subprocess.PIPE)
        self.assertIn(b"redraft server v=", version.stdout)


class Units(unittest.TestCase):
    @unittest.skipUnless(shutil.which("systemd-analyze"), "no systemd-analyze")
    def test_systemd_accepts_the_units(self):
        for unit in ("redraft-server.service", "redraft-server@.service"):
            text = (BUILD / "packaging" / unit).read_text()
            self.assertNotRegex(text, "@(instance|options|of_instance)@")
            with self.subTest(unit), tempfile.TemporaryDirectory() as directory:
                path = Path(directory) / unit
                path.write_text(text.replace("/usr/bin/redraft-server", str(SERVER)))
                done = subprocess.run(["systemd-analyze", "verify", "--man=no", path], stdout=subprocess.PIPE,
                                      stderr=subprocess.STDOUT, text=True)
                self.assertEqual((done.returncode, done.stdout), (0, ""))
