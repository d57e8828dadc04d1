"""The controller is killed at each of its requests, and runs again. The result has to be that of a run that nothing disturbed.

Each run has a mount namespace in which /var/lib is a scratch directory. That holds the site, dpkg's database and the journal."""
import itertools
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from harness.apply import needs_puppet, resource
from harness.ring import program

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("dpkg-deb"), reason="it needs root and dpkg")]

HERE = Path(__file__).parent
SITE = "/var/lib/site"
# Root's home is the target's lock, so with a home of its own this test waits for no other.
ENTER = """mount -t tmpfs none /var/log && mount -t tmpfs none /etc/dpkg && mount -t tmpfs none /run &&
           mount -t tmpfs none /var/cache && mount --bind "$0/etc-apt" /etc/apt &&
           mount --bind "$0/passwd" /etc/passwd && mount --bind "$0" /var/lib && exec "$@" """


def log(text: str) -> str:
    return f"/bin/echo {text} >>{SITE}/log"


def service(name: str, **parameters: object) -> object:
    """While it runs, its file has the settings that it has read."""
    load = f"/bin/cat {SITE}/*.conf >{SITE}/{name}.running"
    return resource(f"Service[{name}]", ensure="running", provider="debian", status=f"/usr/bin/test -e {SITE}/{name}.running",
                    start=f"{log(f'start {name}')}; {load}", restart=f"{log(f'restart {name}')}; {load}", **parameters)


def catalog(package: Path) -> str:
    classes = {
        "Class[Install]": [resource("Package[shop]", ensure="installed", provider="dpkg", source=str(package))],
        "Class[Config]": [resource(f"File[{SITE}/a.conf]", content="new\n"), resource(f"File[{SITE}/b.conf]", content="b\n", mode="0600")],
        "Class[Run]": [service("web", notify="Exec[warm]"), service("new")]}
    resources = [
        resource("Class[Install]", before="Class[Config]"), resource("Class[Config]", notify="Class[Run]"), resource("Class[Run]"),
        *itertools.chain(*classes.values()),
        resource("Exec[warm]", command=log("warm"), refreshonly=True),
        resource("Exec[unpack]", command=f"/bin/mkdir {SITE}/app; {log('unpack')}; touch {SITE}/app/last", creates=f"{SITE}/app",
                 notify="Package[base]"),
        resource("Package[base]", ensure="installed", provider="dpkg", source=str(package), notify="Exec[migrate]"),
        resource("Exec[migrate]", command=log("migrate"), refreshonly=True, unless="/bin/false", notify="Service[worker]"),
        service("worker", require="Class[Config]"), service("idle", require="Class[Config]")]
    edges = [{"source": name, "target": "{type}[{title}]".format(**item)} for name, items in classes.items() for item in items]
    return json.dumps({"name": "site", "environment": "production", "resources": resources, "edges": edges})


class Site:
    def __init__(self, directory: Path) -> None:
        self.dir, self.top = directory, directory / "top"
        control = directory / "shop/DEBIAN"
        control.mkdir(parents=True)
        control.chmod(0o755)
        fields = "Version: 1\nArchitecture: all\nMaintainer: a <a@example.com>\nDescription: a\n"
        (control / "control").write_text(f"Package: shop\n{fields}")
        self.script(control / "postinst", f"if rm {SITE}/cut 2>/dev/null; then kill -KILL $PPID; else {log('postinst')}; fi")
        subprocess.run(["dpkg-deb", "-Znone", "--build", directory / "shop"], check=True, capture_output=True)
        (directory / "site.json").write_text(catalog(directory / "shop.deb"))
        self.script(directory / "ssh", f"exec /usr/bin/python3 -IS {HERE}/dropping_ssh.py")
        self.status = f"Package: base\nStatus: install ok installed\n{fields}\n"

    @staticmethod
    def script(path: Path, text: str) -> None:
        path.write_text(f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)

    def reset(self) -> None:
        shutil.rmtree(self.top, ignore_errors=True)
        files = {"passwd": "root:x:0:0::/var/lib:/bin/sh\n", "dpkg/status": self.status, "dpkg/info/base.list": "",
                 "dpkg/updates/.keep": "", "etc-apt/sources.list": "",
                 **{f"site/{name}": "old\n" for name in ("a.conf", "web.running", "worker.running", "idle.running")}}
        for name, text in files.items():
            (self.top / name).parent.mkdir(parents=True, exist_ok=True)
            (self.top / name).write_text(text)

    def run(self, *command: str, kill_at: str = "") -> subprocess.CompletedProcess[str]:
        env = {"PATH": f"{self.dir}:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8", "HOME": str(self.dir), "STEAD_CLIENT_SETTINGS": "",
               "KILL_AT": kill_at, "RUNNER": str(program("stead-runner"))}
        return subprocess.run(["unshare", "--mount", "--net", "sh", "-c", ENTER, self.top, *command, f"--catalog={self.dir}/site.json"],
                              env=env, capture_output=True, text=True, start_new_session=True, umask=0o022, timeout=300)

    def apply(self, kill_at: str = "") -> subprocess.CompletedProcess[str]:
        return self.run(str(program("stead-apply")), "-t", "ssh://site" if kill_at else "local://", kill_at=kill_at)

    def result(self) -> dict[str, object]:
        found: dict[str, object] = {str(path.relative_to(self.top)): (path.stat().st_mode, path.is_file() and path.read_text())
                                    for path in [*(self.top / "site").rglob("*"), *self.top.glob(".stead*")]}
        return {**found, "installed": (self.top / "dpkg/status").read_text().count("install ok installed")}

    def undisturbed(self) -> dict[str, object]:
        self.reset()
        done = self.apply()
        assert done.returncode == 2, done.stdout + done.stderr
        assert (self.top / "site/log").read_text() == "postinst\nrestart web\nstart new\nwarm\nunpack\nmigrate\nrestart worker\n"
        return self.result()


@needs_puppet
def test_the_undisturbed_result_is_that_of_puppet(tmp_path: Path) -> None:
    site = Site(tmp_path)
    expected = site.undisturbed()
    site.reset()
    # The real Facter would ask cloud metadata services, so ours is loaded first. Puppet 8 can use it only with legacy facts.
    facter = HERE.parents[1] / "src/apply/puppet/lib/facter.rb"
    assert facter.is_file()
    done = site.run("/usr/bin/ruby", "-W0", f"-I{facter.parent}", "-rfacter", "/usr/bin/puppet", "apply", "--no-report", "--include_legacy_facts",
                    *(f"--{name}dir={tmp_path}/state-{name}" for name in ("conf", "code", "var", "log", "run", "ssl", "public")))
    assert (done.returncode, done.stderr) == (0, ""), done.stdout
    assert site.result() == expected


def test_the_next_run_completes_a_killed_dpkg(tmp_path: Path) -> None:
    site = Site(tmp_path)
    site.reset()
    (site.top / "site/cut").touch()
    assert site.apply().returncode == 6
    again = site.apply()
    assert again.returncode == 2 and "completed an interrupted run of dpkg" in again.stdout, again.stdout + again.stderr
    assert site.result()["installed"] == 2 and (site.top / "site/log").read_text().count("postinst") == 1


@pytest.mark.parametrize("cut", ["library", "app"])
def test_the_next_run_completes_an_upgrade_that_was_killed_while_unpacking(tmp_path: Path, cut: str) -> None:
    site = Site(tmp_path)
    site.reset()
    repository = site.top / "repository"
    repository.mkdir()
    for name, version in itertools.product(["app", "library"], "12"):
        control = tmp_path / f"{name}{version}/DEBIAN"
        control.mkdir(parents=True)
        control.chmod(0o755)
        depends = f"Depends: library (= {version})\n" if name == "app" else ""
        (control / "control").write_text(f"Package: {name}\nVersion: {version}\nArchitecture: all\n{depends}"
                                         "Maintainer: a <a@example.com>\nDescription: a\n")
        # The parents are dpkg and apt-get.
        Site.script(control / "preinst", f"! rm {SITE}/cut-{name} 2>/dev/null || kill -KILL $(ps -o ppid= -p $PPID) $PPID")
        subprocess.run(["dpkg-deb", "-Znone", "--build", control.parent, repository], check=True, capture_output=True)
    index = subprocess.run(["dpkg-scanpackages", "--multiversion", "."], cwd=repository, check=True, capture_output=True).stdout
    (repository / "Packages").write_bytes(index)
    (site.top / "apt/lists/partial").mkdir(parents=True)
    (site.top / "etc-apt/sources.list").write_text("deb [trusted=yes] file:/var/lib/repository ./\n")
    (tmp_path / "site.json").write_text(json.dumps({"resources": [resource("Package[app]", ensure="2")]}))

    def shell(script: str) -> str:
        done = site.run("sh", "-ec", script)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    shell("apt-get update; apt-get install -y app=1 library=1")
    (site.top / f"site/cut-{cut}").touch()
    assert site.apply().returncode == 4
    repository.rename(site.top / "away")
    assert site.apply().returncode in (4, 6)
    (site.top / "away").rename(repository)
    again = site.apply()
    assert again.returncode == 2, again.stdout + again.stderr
    assert shell("dpkg-query -W -f '${db:Status-Abbrev}${Version} ' app library") == "ii 2 ii 2 "
    assert site.apply().returncode == 0


@pytest.mark.parametrize("moment", ["before", "after"])
def test_the_next_run_completes_a_killed_one(tmp_path: Path, moment: str) -> None:
    site = Site(tmp_path)
    expected = site.undisturbed()
    for number in itertools.count():
        site.reset()
        killed = site.apply(f"{number} {moment}")
        if killed.returncode != -signal.SIGKILL:
            break
        again = site.apply()
        story = f"killed {moment} request {number}:\n{killed.stdout}{killed.stderr}and then:\n{again.stdout}{again.stderr}"
        assert again.returncode in (0, 2) and "Warning" not in again.stderr, story
        assert site.result() == expected, story
    assert killed.returncode == 2 and number > 30, killed.stdout + killed.stderr
