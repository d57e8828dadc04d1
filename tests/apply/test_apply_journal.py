"""A change is finished or reported: commands that outlive the controller, the journal, guards, and what --skip_tags takes along."""
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from harness.apply import Apply, catalog, resource, step
from harness.ring import program
from harness.sshd import SshHost
from harness.wait import until

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="a chroot needs root")
WAIT = "until test -e ~/go; do sleep 0.01; done"
# The parent of a command is the runner.
POWER_CUT = "kill -KILL $PPID"


def journal(apply: Apply) -> Path:
    return apply.dir / f".stead-apply-journal-{os.geteuid()}"


def forget(output: str) -> str:
    return re.findall(r"--forget=\w+", output)[0]


@pytest.fixture
def root(apply: Apply) -> Path:
    apply.write("root/etc/passwd", "root:x:0:0::/:/bin/sh\nann:x:1000:1000::/ann:/bin/sh\nbob:x:1001:1001::/none:/bin/sh\n")
    top = apply.write("root/etc/group", "root:x:0:\nann:x:1000:\nbob:x:1001:\n").parent.parent
    for name in "bin", "dev", "proc", "ann", "var/lib", "var/tmp", "run":
        (top / name).mkdir(parents=True)
    for name in "sh", "mount":
        shutil.copy("/bin/busybox", top / "bin" / name)
    os.chown(top / "ann", 1000, 1000)
    (top / "var/tmp").chmod(0o1777)
    return top


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGHUP, signal.SIGTERM, signal.SIGKILL])
def test_a_command_outlives_a_signal_for_the_process_group(apply: Apply, number: int) -> None:
    apply.write("site.json", catalog(step("unpack", f"mkdir ~/app; {WAIT}; seq 100000; echo last >>~/steps", creates="~/app",
                                          notify="Exec[restart]"), step("restart", refreshonly=True)))
    # A shell starts its background jobs with SIGINT ignored.
    first = subprocess.Popen(["env", "--default-signal", program("stead-apply"), "--catalog=site.json"], cwd=apply.dir, env=apply.env,
                             stdout=subprocess.DEVNULL, start_new_session=True)
    try:
        until((apply.dir / "app").exists)
        os.killpg(first.pid, number)
        assert first.wait() == -number
        second = apply.start("--catalog=site.json")
        assert "waiting for another run" in second.stdout.readline()
    finally:
        apply.write("go", "")
    assert "triggered by an earlier run" in second.communicate()[0]
    assert (second.returncode, apply.steps(), journal(apply).exists()) == (2, "unpack last restart", False)


def test_a_command_outlives_its_ssh_connection(apply: Apply) -> None:
    (apply.dir / "ssh").mkdir()
    apply.env["PATH"] = SshHost(apply.dir / "ssh").env["PATH"]
    site = [step("unpack", f"mkdir ~/app; {WAIT}; seq 100000; echo last >>~/steps", creates="~/app", notify="Exec[restart]"),
            step("restart", refreshonly=True)]
    apply.write("site.json", catalog(*site))
    first = apply.start("--catalog=site.json", "-t", "ssh://a")
    try:
        until((apply.dir / "app").exists)
        first.kill()
        first.communicate()
        second = apply.start("--catalog=site.json", "-t", "ssh://a")
        assert "waiting for another run" in second.stdout.readline()
    finally:
        apply.write("go", "")
    second.communicate()
    assert (second.returncode, apply.steps()) == (2, "unpack last restart")


def test_a_single_command_outlives_the_controller(apply: Apply) -> None:
    first = apply.start("--command", f"cd {apply.dir}; touch begun; {WAIT.replace('~', '.')}; seq 100000; touch last")
    try:
        until((apply.dir / "begun").exists)
        first.kill()
        first.communicate()
    finally:
        apply.write("go", "")
    until((apply.dir / "last").exists)


@pytest.mark.slow
def test_output_past_the_limit_is_cut(apply: Apply) -> None:
    output = apply(step("a", "head -c 70000000 /dev/zero | tr '\\0' a && echo last >>~/steps", logoutput=True))
    assert apply.steps() == "a last" and "cut off" in output


def test_a_command_may_clean_up_at_its_time_limit(apply: Apply) -> None:
    # The command sets its trap at once, but a loaded machine may not let it, and then SIGTERM ends it.
    command = "sh -c 'trap \"echo cleaned >>~/steps; exit\" TERM; touch ~/trapped; while :; do sleep 0.01; done'; true"
    assert "time limit" in apply(step("a", command, timeout=0.5), status=4)
    assert "cleaned" in apply.steps() or not (apply.dir / "trapped").exists()


@pytest.mark.parametrize("guard, end, status, how", [
    ({"creates": "~/app"}, POWER_CUT, 1, "was interrupted"), ({"creates": "~/app"}, "exit 3", 4, "ended with status 3"),
    ({"unless": "/bin/test -e ~/app"}, POWER_CUT, 1, "was interrupted"),
    ({"unless": "/bin/test -e ~/app"}, "kill -KILL $$", 4, "ended with status 137")])
def test_a_half_done_command_is_a_failure_until_it_is_accepted(apply: Apply, guard: dict[str, str], end: str, status: int, how: str) -> None:
    site = [step("unpack", f"mkdir ~/app; {end}", notify="Exec[restart]", **guard), step("restart", refreshonly=True)]
    apply(*site, status=status)
    for flags in "--noop", "":
        output = apply(*site, flags=flags, status=4)
        assert how in output
    apply(*site, flags=f"--noop {forget(output)}")
    apply(*site, status=4)
    assert apply.steps() == "unpack"
    apply(*site, flags=forget(output))
    assert apply.steps() == "restart" and not journal(apply).exists()


def test_an_interrupted_command_runs_again_if_its_guards_say_so(apply: Apply) -> None:
    apply(step("a", POWER_CUT, creates="~/app"), status=1)
    assert "was interrupted" in apply(step("a", "mkdir ~/app", creates="~/app"))
    assert apply.steps() == "a a" and not journal(apply).exists()


def test_the_status_255_is_no_interruption(apply: Apply) -> None:
    """ssh, php and perl fail with it."""
    join = step("join", "exit 255", unless="/bin/test -e ~/joined")
    apply(join, status=4)
    apply.write("joined", "")
    apply(join, status=0)


@pytest.mark.parametrize("end, statuses", [(POWER_CUT, [1, 1]), ("kill $$", [6, 4])])
def test_a_refresh_that_takes_the_machine_down_is_repeated_only_once(apply: Apply, end: str, statuses: list[int]) -> None:
    site = [resource("File[~/a]", content="", notify="Exec[reboot]"), step("reboot", end, refreshonly=True)]
    for status in *statuses, 4:
        output = apply(*site, status=status)
    assert apply.steps() == "reboot reboot"
    apply(*site, flags=forget(output), status=0)
    assert apply.steps() == "" and not journal(apply).exists()


def test_a_failure_that_changed_nothing_leaves_no_journal(apply: Apply) -> None:
    apply(resource("File[~/a]", content="", validate_cmd="/bin/false", notify="Exec[restart]"), step("restart", refreshonly=True),
          step("fails", "false", creates="~/none", notify="Exec[restart]"), step("lost", cwd="~/none", notify="Exec[restart]"), status=4)
    assert not journal(apply).exists()


def test_a_refresh_stays_due_until_it_has_succeeded(apply: Apply) -> None:
    site = [resource("File[~/a]", content="", notify="Exec[restart]"), step("before", "test -e ~/one", creates="~/one"),
            step("restart", "test -e ~/two", refreshonly=True, require="Exec[before]")]
    apply(*site, status=6)
    apply.write("one", "")
    apply(*site, status=4)
    apply.write("two", "")
    stored = journal(apply).read_text()
    assert "by an earlier run (noop)" in apply(*site, flags="--noop") and journal(apply).read_text() == stored
    apply(*site)
    apply(*site, status=0)
    assert apply.steps() == "before restart restart" and not journal(apply).exists()


def test_a_refresh_that_a_run_leaves_out_is_reported(apply: Apply) -> None:
    site = [resource("File[~/a]", content="", notify="Exec[restart]"), step("restart", tags=["late"], refreshonly=True),
            resource("Anchor[other]", tags=["other"])]
    assert "a refresh is due, but this run leaves it out" in apply(*site, flags="--skip_tags late")
    assert "1 skipped" in apply(*site, flags="--tags other", status=0)
    assert "Exec at site.pp:7: a refresh is due, but it is not in this catalog" in apply(status=0) and apply.steps() == ""
    apply(*site, flags="--tags late")
    assert apply.steps() == "restart"
    apply.write("a", "other")
    apply(*site, flags="--skip_tags late")
    assert "no changes" in apply(flags=forget(apply(status=0)), status=0) and not journal(apply).exists()


def test_the_journal_has_no_title_of_a_command(apply: Apply) -> None:
    title = "Exec[/bin/false --password=hunter2]"
    apply(resource("File[~/a]", content="", notify=title), resource(title, refreshonly=True), status=6)
    assert "hunter2" not in journal(apply).read_text() and journal(apply).stat().st_mode & 0o777 == 0o600


def test_the_journal_of_the_first_format_is_read(apply: Apply) -> None:
    shutil.copy(Path(__file__).parent / "journal-1.txt", journal(apply))
    output = apply(step("due", refreshonly=True), step("refreshed", refreshonly=True), step("done", creates="/"),
                   step("cut", creates="/"), step("slow", creates="/"), step("unstarted", creates="/"), status=6)
    assert apply.steps() == "due" and re.findall(r"Error: .*Exec\[(\w+)", output) == ["cut", "slow"]


@pytest.mark.parametrize("text, cause", [("stead-apply-journal 2\n", "later release"), ("stead-apply-journal 1\nended 0\n", "line 2"),
                                         ("", "is empty")])
def test_a_journal_that_cannot_be_read_stops_the_run(apply: Apply, text: str, cause: str) -> None:
    journal(apply).write_text(text)
    assert cause in apply(step("a"), status=1) and apply.steps() == "" and journal(apply).read_text() == text


@needs_root
@pytest.mark.parametrize("flags, work, place", [("", "/ann", "var/lib/.stead-apply-journal-0"),
                                                ("--run-as ann", "/ann", "ann/.stead-apply-journal-1000"),
                                                ("--run-as bob", "/var/tmp", "var/tmp/.stead-apply-journal-1001")])
def test_each_user_has_a_journal(apply: Apply, root: Path, flags: str, work: str, place: str) -> None:
    site = [resource(f"File[{work}/a]", content="", notify="Exec[restart]"), resource(f"File[{work}]", recurse=True, purge=True),
            resource("Exec[restart]", command="test -e /go", provider="shell", refreshonly=True)]
    apply(*site, flags=f"-t dir://root {flags}", status=6)
    assert list(root.rglob(".stead*")) == [root / place]
    apply.write("root/go", "")
    output = apply(*site, flags=f"-t dir://root {flags}")
    assert "by an earlier run" in output and "removed" not in output and not list(root.rglob(".stead*"))


@needs_root
def test_root_reports_what_another_user_has_left(apply: Apply, root: Path) -> None:
    site = [resource("User[ann]"), resource("Exec[unpack]", command=f": >/ann/app; {POWER_CUT}", provider="shell", creates="/ann/app")]
    apply(site[1], flags="-t dir://root --run-as ann", status=1)
    output = apply(*site, flags="-t dir://root", status=0)
    assert "Exec[unpack]: its command was interrupted" in output and "--run-as ann" in output and "1 skipped" in output
    for text in b"rubbish", b"stead-apply-journal 1\n\xff\xc3\0 due\n":
        (root / "ann/.stead-apply-journal-1000").write_bytes(text)
        assert "cannot be read" in apply(*site, flags="-t dir://root", status=0)


@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
def test_an_interrupted_clone_is_completed(apply: Apply) -> None:
    subprocess.run("git init -qb main && git add f && git -c user.name=a -c user.email=a@example.com commit -qm a",
                   shell=True, cwd=apply.write("origin/f", "").parent, check=True)
    apply.write("bin/git", f"""#!/bin/sh
        case $* in *submodule*) if test -e ~/go; then echo update >>~/steps; else {POWER_CUT}; fi; exit;; esac
        exec {shutil.which("git")} "$@"\n""").chmod(0o755)
    apply.env["PATH"] = f"{apply.dir}/bin:{os.environ['PATH']}"
    clone = resource("Vcsrepo[~/clone]", provider="git", source="~/origin")
    apply(clone, status=1)
    apply.write("go", "")
    apply.converge(clone)
    assert apply.steps() == "update" and not journal(apply).exists()


@needs_root
def test_an_interrupted_remount_is_completed(apply: Apply, root: Path) -> None:
    apply.write("root/etc/fstab", "proc /proc proc defaults 0 0\n")
    (root / "bin/mount").unlink()
    apply.write("root/bin/mount", f"#!/bin/sh\nif test -e /go; then echo $* >>/steps; else {POWER_CUT}; fi\n").chmod(0o755)
    apply.write("bin/ssh", f"#!/bin/sh\necho stead-runner-bootstrap ready\nexec {program('stead-runner')} --chroot ~/root\n").chmod(0o755)
    apply.env["PATH"] = f"{apply.dir}/bin:{os.environ['PATH']}"
    mount = resource("Mount[/proc]", ensure="mounted", options="nosuid")
    apply(mount, flags="-t ssh://live", status=1)
    apply.write("root/go", "")
    apply.converge(mount, flags="-t ssh://live")
    assert apply.read("root/steps") == "-o remount /proc\n"


@needs_root
def test_a_disk_that_takes_no_journal_stops_no_command(apply: Apply, root: Path) -> None:
    apply.write("root/var/lib/.stead-apply-journal-0/in-the-way", "")
    apply(resource("Exec[test -e /run/.stead-apply-journal-0]", provider="shell"), flags="-t dir://root")
    assert not os.listdir(root / "run")


@needs_root
@pytest.mark.parametrize("flags, uid", [("", 0), ("--run-as ann", 1000)])
def test_a_command_runs_where_no_disk_takes_the_journal(apply: Apply, root: Path, flags: str, uid: int) -> None:
    for place in "", "var/lib", "run", "ann", "var/tmp", "tmp":
        apply.write(f"root/{place}/.stead-apply-journal-{uid}/in-the-way", "")
    apply(resource(f"Exec[test -f /dev/shm/.stead-apply-journal-{uid}]", provider="shell"), flags=f"-t dir://root {flags}")


@needs_root
@pytest.mark.parametrize("first", ["kill -KILL $PPID", None])
def test_an_interrupted_dpkg_is_completed(apply: Apply, root: Path, first: str | None) -> None:
    def tool(name: str, script: str) -> None:
        apply.write(f"root/bin/{name}", f"#!/bin/sh\necho {name} >>/steps\n{script}\n").chmod(0o755)

    apply.write("root/var/lib/dpkg/status", "Package: base\nStatus: install ok installed\nVersion: 1\n\n")
    install = "printf 'Package: shop\\nStatus: install ok installed\\nVersion: 1\\n' >>/var/lib/dpkg/status"
    tool("dpkg", "test \"$2\" = --configure && : >/repaired")
    if first:
        tool("apt-get", f"{install}; {first}")
        apply(resource("Package[shop]"), flags="-t dir://root", status=1)
    tool("apt-get", f"test -e /repaired || {{ echo 'E: dpkg was interrupted, you must'; exit 100; }}; {install}")
    apply(resource("Package[shop]"), flags="-t dir://root")
    apply(resource("Package[shop]"), flags="-t dir://root", status=0)
    assert apply.read("root/steps").split() == (["apt-get", "dpkg"] if first else ["apt-get", "dpkg", "apt-get"])


@pytest.mark.parametrize("guard", ["unless", "onlyif"])
@pytest.mark.parametrize("command, more", [("~/plain", {}), ("~/", {}), ("/bin/true; ~/plain", {}), ("/bin/true; kill $$", {}),
                                           ("/bin/false", {"cwd": "~/none"}), ("/bin/false", {"user": "stead-none"})])
def test_a_guard_that_cannot_run_is_a_failure(apply: Apply, guard: str, command: str, more: dict[str, str]) -> None:
    apply.write("plain", "#!/bin/sh\n")
    apply(step("a", **{guard: command}, **more), status=4)
    assert apply.steps() == ""


def test_a_status_command_that_cannot_run_is_a_failure(apply: Apply) -> None:
    apply.write("plain", "#!/bin/sh\n")
    apply(resource("Service[a]", ensure="running", status="~/plain", start="echo a >>~/steps"), status=4)
    apply(resource("Service[a]", ensure="stopped", status="~/none"), status=0)
    assert apply.steps() == ""


def test_a_refresh_passes_through_a_setting(apply: Apply) -> None:
    apply.write("a.ini", "a = 1\n")
    apply(step("cause", notify="Ini_setting[a]"), resource("Ini_setting[a]", path="~/a.ini", setting="a", value="1", notify="Exec[restart]"),
          step("restart", refreshonly=True))
    assert apply.steps() == "cause restart"


def test_what_requires_a_skipped_resource_is_skipped_up_to_the_end_of_a_class(apply: Apply) -> None:
    output = apply(resource("Class[Disk]"), resource("Disk::Volume[a]"), step("mount", tags=["mount"]), step("sibling"),
                   step("data", require="Exec[mount]"), step("more", subscribe="Exec[data]"), step("user", require="Disk::Volume[a]"),
                   resource("Class[App]", require="Exec[mount]"), step("app"), step("later", require=["Class[Disk]", "Class[App]"]),
                   edges=[("Class[Disk]", "Disk::Volume[a]"), ("Disk::Volume[a]", "Exec[mount]"), ("Class[Disk]", "Exec[sibling]"),
                          ("Class[App]", "Exec[app]")], flags="--skip_tags mount")
    assert apply.steps() == "sibling later" and "4 skipped" in output


@needs_root
def test_the_next_run_logs_the_files_of_one_that_was_killed(apply: Apply, root: Path) -> None:
    for name in "find", "mkdir":
        shutil.copy(shutil.which(name) or name, root / "bin")
        for library in re.findall(r"/\S+", subprocess.check_output(["ldd", root / "bin" / name], text=True)):
            (root / library[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, root / library[1:])
    apply.write("root/etc/rkt/log.d/log.json", "")
    apply.write("root/etc/gone", "")
    apply.write("root/usr/libexec/stead/bin/rkt", '#!/bin/sh\ncase $3 in --help) echo --source;; *) echo "$@" >>/log;; esac\n').chmod(0o755)
    apply.write("bin/ssh", f"#!/bin/sh\necho stead-runner-bootstrap ready\nexec {program('stead-runner')} --chroot ~/root\n").chmod(0o755)
    apply.env["PATH"] = f"{apply.dir}/bin:{os.environ['PATH']}"
    files = [resource("File[/etc/new]", content=""), resource("File[/ann/new]", content=""), resource("File[/etc/gone]", ensure="absent")]
    apply(*files, resource("Exec[cut]", command=POWER_CUT, provider="shell"), flags="-t ssh://live", status=1)
    apply.write("root/log", "")
    for _ in range(2):
        apply(*files, flags="-t ssh://live", status=0)
    [line] = apply.read("root/log").splitlines()
    assert "stead apply, interrupted, salted" in line and set(re.findall(r" (/\S+)=", line)) == {"/etc/new", "/ann/new", "/etc/gone"}
    apply(resource("File[/etc/new]", content="a"), flags="-t ssh://live")
    assert apply.read("root/log").count("interrupted") == 1 and not (root / "var/lib/stead-fleet/apply-unlogged").exists()


KEYS = "ssh-ed25519 AAAA gone\nssh-ed25519 BBBB kept\n"


@needs_root
@pytest.mark.parametrize("purge", [False, True])
@pytest.mark.parametrize("name, directory_uid, owner, mode", [
    ("ann/.ssh/keys", 1000, (1000, 0), 0o600), ("ann/.ssh/keys", 0, (1000, 1000), 0o600), ("ann/.ssh/keys", 0, (0, 0), 0o644),
    ("ann/.ssh/keys", 1000, (0, 1000), 0o640), ("etc/keys/ann", 0, (1000, 1000), 0o600), ("etc/keys/ann", 0, (0, 0), 0o600)])
def test_a_revoked_key_goes_wherever_its_file_lies(apply: Apply, root: Path, purge: bool, name: str, directory_uid: int,
                                                   owner: tuple[int, int], mode: int) -> None:
    path = apply.write(f"root/{name}", KEYS)
    os.chown(path.parent, directory_uid, 0)
    os.chown(path, *owner)
    path.chmod(mode)
    (root / "link").symlink_to(f"etc/../{path.parent.relative_to(root)}")
    target = f"/link/{path.name}"
    apply.converge(resource("User[ann]", purge_ssh_keys=[target]) if purge else
                   resource("Ssh_authorized_key[gone]", ensure="absent", user="ann", target=target),
                   resource("Ssh_authorized_key[kept]", user="ann", target=target, type="ed25519", key="BBBB"),
                   resource(f"File[/{name}]", owner=str(owner[0]), group=str(owner[1]), mode=f"{mode:04o}"), flags="-t dir://root")
    assert (path.read_text(), path.stat().st_uid, path.stat().st_gid) == ("ssh-ed25519 BBBB kept\n", *owner)


@needs_root
@pytest.mark.parametrize("mode", [0o600, 0o644])
@pytest.mark.parametrize("link, to", [("ann/.ssh", "/etc/keys"), ("ann/.ssh/authorized_keys", "/etc/keys/authorized_keys")])
def test_a_link_of_the_user_leads_root_nowhere(apply: Apply, root: Path, link: str, to: str, mode: int) -> None:
    path = apply.write("root/etc/keys/authorized_keys", KEYS)
    path.chmod(mode)
    (root / link).parent.mkdir(exist_ok=True)
    os.chown((root / link).parent, 1000, 1000)
    (root / link).symlink_to(to)
    key = resource("Ssh_authorized_key[new]", user="ann", type="ed25519", key="CCCC")
    assert "Permission denied" in apply(key, flags="-t dir://root", status=4)
    assert path.read_text() == KEYS and (root / link).is_symlink()


@needs_root
@pytest.mark.parametrize("link, to", [("ann/.ssh", "/etc/own"), ("ann/.ssh/known_hosts", "/etc/own/known_hosts")])
def test_no_line_goes_through_a_link_of_a_user_into_anothers_file(apply: Apply, root: Path, link: str, to: str) -> None:
    path, target = apply.write("root/etc/own/known_hosts", ""), "/ann/.ssh/known_hosts"
    (root / link).parent.mkdir(exist_ok=True)
    (root / link).symlink_to(to)
    os.lchown(root / link, 1000, 1000)
    edits = [resource("Sshkey[git@rsa]", key="AAAA", target=target), resource("File_line[a]", line="a", path=target),
             resource("Ini_setting[b]", setting="b", value="1", path=target), resource("Sysctl[net.c]", value=1, target=target),
             resource("Mount[/d]", ensure="present", device="tmpfs", fstype="tmpfs", target=target),
             resource("File_line[e]", line="e", path="/etc/roots")]
    (root / "etc/roots").symlink_to(f"..{target}")
    assert apply(*edits, flags="-t dir://root", status=4).count(f"{link} belongs to a user") == len(edits) and path.read_text() == ""
    os.chown(path.parent, 1000, 1000)
    apply.converge(*edits, flags="-t dir://root")
