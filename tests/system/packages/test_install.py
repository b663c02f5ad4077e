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

from cluster import ADMIN, BUILD, ROOT, SERVER, Cluster, Process  # noqa: E402
from manual import pages  # noqa: E402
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
        for name in ("bin/redraft-admin", "share/man/man1/redraft-admin.1", "share/man/man1/redraft-server.1",
                     "share/bash-completion/completions/redraft-admin"):
            self.assertGreater((self.directory / "usr" / name).stat().st_size, 1000)

    def test_the_programs_contain_no_path_of_the_build(self):
        for program in (SERVER, ADMIN):
            content = program.read_bytes()
            for folder in ("base", "server", "build"):
                self.assertFalse(f"{ROOT}/{folder}/".encode() in content, program)


class Versions(SingleNode):
    def package_version(self):
        script = self.write("show.cmake", f"include({ROOT}/cmake/version.cmake)\nmessage(${{package_version}})\n")
        return subprocess.run(["cmake", f"-Dsource={self.directory}", "-Drelease=0.3.0", "-P", script], check=True,
                              capture_output=True, text=True).stderr.strip()

    @unittest.skipUnless(shutil.which("git"), "git is not installed")
    def test_the_package_of_a_later_commit_is_an_upgrade(self):
        versions = ["0.1.0", self.package_version()]
        subprocess.run(["git", "init", "--quiet", self.directory], check=True)
        for date in ("2027-01-01T09:59:59+09:00", "2027-01-01T01:00:00Z", "2026-12-31T23:00:00-08:00"):
            subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--quiet",
                            "--allow-empty", "--message", date], cwd=self.directory, check=True,
                           env={**os.environ, "GIT_COMMITTER_DATE": date})
            versions.append(self.package_version())
        for earlier, later in zip(versions, versions[1:]):
            subprocess.run(["dpkg", "--compare-versions", earlier, "lt", later], check=True)


class WithoutApt(SingleNode):
    def test_quickstart_names_what_is_missing(self):
        programs = self.directory / "bin"
        programs.mkdir()
        for name in ("bash", "dirname", "cmake", "ninja", "pkg-config", "protoc", "redis-cli"):
            (programs / name).symlink_to(shutil.which(name))
        compiler = self.write("bin/g++", f'''#!/bin/sh
            source=$({shutil.which("cat")})
            case $source in *"<uv.h>"*) exit 1 ;; esac
            echo "$source" | {shutil.which("g++")} "$@"\n''')
        Path(compiler).chmod(0o755)
        done = subprocess.run([ROOT / "quickstart"], env={"PATH": programs}, capture_output=True, text=True, timeout=60)
        self.assertEqual((done.returncode, done.stderr.splitlines()[1:]),
                         (1, ["  the program mold", "  the library libuv (uv.h)"]))


class Examples(SingleNode):
    def test_every_directive_that_the_file_names_exists(self):
        names = re.findall(r"^(?:# )?([a-z-]+) [^ ]+(?: -::[*1])?$", EXAMPLE.read_text(), re.MULTILINE)
        self.assertLessEqual({"bind", "port", "dir", "requirepass", "join", "initial-cluster", "http-port"}, set(names))
        with self.start().connect() as connection:
            for name in names:
                self.assertEqual(len(connection.ask("CONFIG", "GET", name)), 2, name)


@unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "only with --long")
class Clone(SingleNode):
    def test_a_clone_from_a_local_url_builds_with_plain_cmake(self):
        clone = self.directory / "clone"
        subprocess.run(["git", "clone", "--quiet", "--depth", "1", f"file://{ROOT}", clone], check=True)
        subprocess.run(["sh", "-ec", pages.find("install.md", "cmake -B") + f" --prefix {self.directory}"], cwd=clone,
                       check=True, stdout=subprocess.DEVNULL, env={**os.environ, "CMAKE_BUILD_PARALLEL_LEVEL": "2"})
        self.assertNotIn("-Werror", (clone / "build/own/compile_commands.json").read_text())
        commit = subprocess.run(["git", "rev-parse", "HEAD"], cwd=clone, stdout=subprocess.PIPE).stdout[:8]
        version = subprocess.run([self.directory / "bin/redraft-server", "--version"], stdout=subprocess.PIPE)
        self.assertIn(b"commit=" + commit, version.stdout)


class Units(SingleNode):
    def test_systemd_retries_a_missing_address_but_not_a_wrong_configuration(self):
        unit = (ROOT / "packaging/redraft-server.service.in").read_text()
        final = set(map(int, re.search(r"^RestartPreventExitStatus=(.*)", unit, re.MULTILINE)[1].split()))

        def status(*options):
            return subprocess.run(self.command(*options), capture_output=True, timeout=60).returncode
        missing = "192.0.2.1"  # reserved for documentation; binding to it sends nothing
        for options in (("--bind", missing), ("--http-port", self.port + 1, "--http-bind", missing)):
            self.assertNotIn(status(*options, "--supervised", "systemd"), final | {0})
            self.assertEqual(status(*options), 1)
        self.assertIn(status("--maxmemory", "lots", "--supervised", "systemd"), final)

    def test_the_proxy_starts_with_its_unit_and_its_configuration(self):
        unit = (BUILD / "packaging/redraft-proxy.service").read_text()
        words = re.search(r"^ExecStart=/usr/bin/redraft-server (.*)", unit, re.MULTILINE)[1]
        words = words.replace("/etc/redraft", str(ROOT / "packaging")).split()
        with Cluster(1) as cluster:
            proxy = Process(self.directory / "proxy", self.port, [
                SERVER, *words, "--port", self.port, "--nodes", f"127.0.0.1:{cluster.nodes[0].port}", "--logfile", ""])
            proxy.start()
            self.addCleanup(proxy.kill)
            proxy.wait_ready()
            self.assertEqual(proxy.stop(), 0)

    @unittest.skipUnless(shutil.which("systemd-analyze"), "no systemd-analyze")
    def test_systemd_accepts_the_units(self):
        for unit in ("redraft-server.service", "redraft-server@.service", "redraft-proxy.service"):
            text = (BUILD / "packaging" / unit).read_text()
            self.assertNotRegex(text, "@(mode|instance|options|of_instance)@")
            with self.subTest(unit), tempfile.TemporaryDirectory() as directory:
                path = Path(directory) / unit
                path.write_text(text.replace("/usr/bin/redraft-server", str(SERVER)))
                done = subprocess.run(["systemd-analyze", "verify", "--man=no", path], stdout=subprocess.PIPE,
                                      stderr=subprocess.STDOUT, text=True)
                self.assertEqual((done.returncode, done.stdout), (0, ""))
