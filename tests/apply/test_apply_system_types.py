"""mount, sshkey, sysctl, mailalias, alternatives and augeas. What touches the kernel runs in namespaces of its own."""
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

from harness.apply import Apply, catalog, needs_puppet, resource, step
from harness.ring import program
from test_apply_beside_puppet import CASES, FACTER, MODULES, tree

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="namespaces and a chroot need root")
needs_augtool = pytest.mark.skipif(not shutil.which("augtool"), reason="augeas-tools is not installed")
VARS = {"incl": "~/vars", "lens": "Simplevars.lns"}
BEFORE = {
    "fstab": "# top\n/dev/other\t/other\text4\tdefaults\t0\t2\n\n"
             + "".join(f"tmpfs\t/srv/{name}\ttmpfs\tsize=1m\t0\t0\n" for name in ("changed", "gone", "unmounted")),
    "ssh/ssh_known_hosts": "# top\nold.example,old ssh-rsa AAAAold\nold.example,old ssh-ed25519 AAAAed\nold.example ssh-dss AAAA\n"
                           "gone.example ssh-rsa AAAA\n|1|c2FsdA==|aGFzaA== ssh-rsa AAAA\n",
    "aliases": "# top\nroot: nobody\nother: x\nsame: a,b\ngone: x\n",
    "vars": "# top\na = 1\nten = 10\ngone = 1\nold = 1\n",
    "hosts": "127.0.0.1 localhost\n192.0.2.1 one uno\n"}


def in_namespaces(top: Path, *command: Any, status: int) -> str:
    env = {**Apply(top.parent).env, "LC_ALL": "C.UTF-8"}
    result = subprocess.run(["unshare", "--mount", "--net", "sh", "-e", CASES / "system.sh", top, *command], text=True, umask=0o022,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, env=env)
    assert result.returncode == status, result.stdout
    return result.stdout


def twice(*command: Any) -> list[Any]:
    """The first run has to change something, and the status is that of the second."""
    return ["sh", "-c", '"$@"; test $? = 2 || exit 9; "$@"', "twice", *command]


def puppet(directory: Path) -> list[str]:
    """The real Facter would ask cloud metadata services, so ours is loaded first. Puppet 8 can use it only with legacy facts."""
    assert FACTER.is_file()
    return ["/usr/bin/ruby", "-W0", f"-I{FACTER.parent}", "-rfacter", "/usr/bin/puppet", "apply", "--detailed-exitcodes", "--no-report",
            "--include_legacy_facts", *(f"--{name}dir={directory}/state-{name}" for name in ("conf", "code", "var", "log", "run", "ssl", "public"))]


@pytest.mark.slow
@needs_puppet
@needs_root
@needs_augtool
def test_puppet_leaves_the_same_files_and_mounts(apply: Apply) -> None:
    for module in "mount_core", "sshkeys_core", "mailalias", "augeas_core", "alternatives":
        if not (MODULES / module).exists():
            pytest.skip(f"Puppet's module {module} is not installed")
    for tool, command in ("puppet", puppet(apply.dir)), ("stead", twice(program("stead-apply"))):
        for name, text in BEFORE.items():
            apply.write(f"{tool}/etc/{name}", text)
        in_namespaces(apply.dir / tool, *command, f"--modulepath={MODULES}", CASES / "system.pp", status=2 if tool == "puppet" else 0)
    assert tree(apply.dir / "stead") == tree(apply.dir / "puppet")
    assert "/srv/changed tmpfs rw,relatime,size=3072k" in apply.read("stead/kernel")


@needs_root
def test_sysctl_sets_the_kernel_and_the_file(apply: Apply) -> None:
    before = "# top\n#net.ipv4.ip_forward=1\n# net.a: why\nnet.a = 1\nnet.ipv4.ip_default_ttl=1\nother = 1\n"
    apply.write("top/etc/s.conf", before)
    site = apply.write("site.json", catalog(*(resource(f"Sysctl[net.{name}]", target="/etc/s.conf", **more) for name, more in {
        "ipv4.ip_forward": {"value": 1, "comment": "a router"}, "ipv4.ip_default_ttl": {"val": "99", "apply": False},
        "ipv4.ip_local_port_range": {"value": "2000  3000", "persist": False}, "a": {"ensure": "absent"},
        "none": {"value": 1, "silent": True}}.items())))
    command = [program("stead-apply"), f"--catalog={site}"]
    in_namespaces(apply.dir / "top", *command, "--noop", status=2)
    assert apply.read("top/etc/s.conf") == before and "2000" not in apply.read("top/kernel")
    in_namespaces(apply.dir / "top", *twice(*command), status=0)
    assert apply.read("top/kernel").endswith("\n1\n64\n2000\t3000\n")
    after = "# top\n#net.ipv4.ip_forward=1\n# net.ipv4.ip_forward: a router\nnet.ipv4.ip_forward = 1\nnet.ipv4.ip_default_ttl=99\nother = 1\n"
    assert apply.read("top/etc/s.conf") == after
    apply.write("site.json", catalog(resource("Sysctl[net.none]", value=1, target="/etc/s.conf"),
                                     resource("Sysctl[net.ipv4.ip_default_ttl]", value="many", target="/etc/s.conf")))
    assert "the kernel has no setting net.none" in in_namespaces(apply.dir / "top", *command, status=4)
    assert apply.read("top/etc/s.conf") == after


@needs_root
def test_a_remount_that_has_failed_stays_due(apply: Apply) -> None:
    apply.write("top/etc/fstab", "tmpfs /srv/changed tmpfs size=1m 0 0\n")
    site = apply.dir / "site.json"
    command = [program("stead-apply"), f"--catalog={site}"]
    site.write_text(catalog(resource("Mount[/srv/changed]", ensure="mounted", options="size=wrong")))
    in_namespaces(apply.dir / "top", *command, status=6)
    assert "mount exited with" in in_namespaces(apply.dir / "top", *command, status=4)
    site.write_text(catalog(resource("Mount[/srv/changed]", ensure="mounted", options="size=2m")))
    in_namespaces(apply.dir / "top", *twice(*command), status=0)
    assert "/srv/changed tmpfs rw,relatime,size=2048k" in apply.read("top/kernel")


@needs_root
def test_an_old_mount_point_that_links_to_the_new_one_unmounts_nothing(apply: Apply) -> None:
    new = "tmpfs /srv/changed tmpfs size=1m 0 0\n"
    apply.write("top/etc/fstab", f"{new}/dev/old {apply.dir}/old ext4 defaults 0 0\n")
    (apply.dir / "old").symlink_to("/srv/changed")
    site = apply.write("site.json", catalog(resource("Mount[~/old]", ensure="absent")))
    in_namespaces(apply.dir / "top", *twice(program("stead-apply"), f"--catalog={site}"), status=0)
    assert apply.read("top/etc/fstab") == new and "/srv/changed tmpfs" in apply.read("top/kernel")


@needs_root
def test_nothing_is_mounted_through_a_link_of_a_user_onto_anothers_directory(apply: Apply) -> None:
    apply.write("top/etc/fstab", "")
    (apply.dir / "link").symlink_to("/srv/new")
    os.lchown(apply.dir / "link", 1000, 1000)
    site = apply.write("site.json", catalog(resource("Mount[~/link]", ensure="mounted", device="tmpfs", fstype="tmpfs")))
    command = [program("stead-apply"), f"--catalog={site}"]
    assert "link belongs to a user" in in_namespaces(apply.dir / "top", *command, status=4)
    assert apply.read("top/etc/fstab") == "" and "/srv/new" not in apply.read("top/kernel")
    os.lchown(apply.dir / "link", 0, 0)
    in_namespaces(apply.dir / "top", *twice(*command), status=0)
    assert "/srv/new tmpfs" in apply.read("top/kernel")


def test_a_space_may_be_given_as_fstab_writes_it(apply: Apply) -> None:
    """Puppet takes no other form for a device or an option."""
    line = "//nas/My\\040Files /mnt/my\\040files cifs domain=A\\040B 0 0\n"
    apply.write("fstab", line)
    apply(resource("Mount[/mnt/my\\040files]", ensure="present", device="//nas/My\\040Files", fstype="cifs", options="domain=A\\040B",
                   target="~/fstab"), status=0)
    assert apply.read("fstab") == line


@needs_root
def test_an_image_gets_only_the_files(apply: Apply) -> None:
    """The image has neither /proc nor a program, so any use of the kernel would fail."""
    apply.write("root/etc/debian_version", "13.1\n")
    (apply.dir / "root/etc/sysctl.d").mkdir()
    apply.write("root/etc/fstab", "/dev/a  none swap sw 0 0\n/dev/b none swap sw 0 0\n/dev/c /srv/ xfs ro 0 0 # why\n")
    apply.write("root/etc/ssh/ssh_known_hosts", "@revoked * ssh-rsa AAAA\nstray ssh-rsa AAAA\nkept  ssh-rsa AAAA its comment\n")
    apply.converge(resource("Mount[/srv]", ensure="mounted", fstype="ext4"), resource("Mount[none]", ensure="absent", device="/dev/b"),
                   resource("Sysctl[net.ipv4.conf.eth0/7.forwarding]", value=1), resource("Sshkey[kept@rsa]", key="AAAA"),
                   resource("Resources[sshkey]", purge=True), flags="-t dir://root")
    assert apply.read("root/etc/fstab") == "/dev/a  none swap sw 0 0\n/dev/c\t/srv\text4\tro\t0\t0 # why\n"
    assert apply.read("root/etc/sysctl.d/99-puppet.conf") == "net.ipv4.conf.eth0/7.forwarding = 1\n"
    assert apply.read("root/etc/ssh/ssh_known_hosts") == "@revoked * ssh-rsa AAAA\nkept  ssh-rsa AAAA its comment\n"
    assert "install the package augeas-tools" in apply(resource("Augeas[a]", changes="rm a"), flags="-t dir://root", status=4)


def test_an_alias_may_span_lines(apply: Apply) -> None:
    apply.write("aliases", "a: x,\n  y\n# note\nb: x,\n\ty\nc:  x,\n b: z\n")
    apply.converge(resource("Mailalias[a]", recipient=["x", "y"], target="~/aliases"), resource("Mailalias[b]", recipient="z", target="~/aliases"))
    assert apply.read("aliases") == "a: x,\n  y\n# note\nb: z\nc:  x,\n b: z\n"


@needs_augtool
def test_augeas_shows_differences_but_no_secret(apply: Apply) -> None:
    apply.write("vars", "a = 1\n")
    had_history = (Path.home() / ".augeas").exists()
    assert "+a = 2" in apply(resource("Augeas[a]", changes="set a 2", **VARS), flags="--noop --show_diff")
    assert apply.read("vars") == "a = 1\n" and sorted(os.listdir(apply.dir)) == ["site.json", "vars"]
    assert (Path.home() / ".augeas").exists() == had_history
    assert "+a" not in apply(resource("Augeas[a]", changes="set a 2", show_diff=False, **VARS), flags="--show_diff")
    apply(resource("Augeas[a]", changes="set a 2", force=True, **VARS))
    for change, status in ("set a hunter2", 2), ("set a/b/c hunter2", 4):
        secret = {"__ptype": "Sensitive", "__pvalue": change}
        assert "hunter2" not in apply(resource("Augeas[a]", changes=[secret], **VARS), flags="--show_diff", status=status)
    assert apply.read("vars") == "a = hunter2\n"


@needs_augtool
@pytest.mark.parametrize("text, parameters, cause", [
    ("a = 1\n", {"changes": ["set a 2", "ins b after none"]}, "augtool has refused it"),
    ("a = 1\n", {"changes": ["set a 'x\nrm /files'"]}, "saving failed"),
    ("a = 1\n[[\n", {"changes": "rm a"}, "the lens cannot read"),
    ("a = 1\n", {"changes": "rm a", "lens": "None.lns"}, "the lens None.lns cannot be used"),
    ("a = 1\n", {"changes": "rm a", "onlyif": "match a[nothing()] size == 0"}, "augtool has refused it")])
def test_augeas_saves_nothing_after_a_failure(apply: Apply, text: str, parameters: dict[str, Any], cause: str) -> None:
    apply.write("vars", text)
    assert cause in apply(resource("Augeas[a]", **{**VARS, **parameters}), status=4)
    assert apply.read("vars") == text


@needs_augtool
@pytest.mark.parametrize("directory, parameters", [("own", {"load_path": "/none:~/own"}), ("modules/m/lib/augeas/lenses", {})])
def test_augeas_finds_other_lenses(apply: Apply, directory: str, parameters: dict[str, str]) -> None:
    apply.write(f"{directory}/mine.aug", "module Mine =\nlet lns = Simplevars.lns\n")
    apply.converge(resource("Augeas[a]", changes="set a 1", root="~/", incl="/vars", lens="Mine.lns", **parameters), flags="--modulepath=modules")
    assert apply.read("vars") == "a = 1\n"


@needs_augtool
def test_the_catalog_may_install_augtool(apply: Apply) -> None:
    apply.env["PATH"] = f"{apply.dir}:{apply.env['PATH']}"
    apply.write("new", f'#!/bin/sh\necho "$@" >>~/arguments\nexec {shutil.which("augtool")} "$@"\n').chmod(0o755)
    apply(step("install", "/bin/mv ~/new ~/augtool"), resource("Augeas[a]", changes="set a hunter2", **VARS))
    assert apply.read("vars") == "a = hunter2\n" and "hunter2" not in apply.read("arguments")


@pytest.mark.parametrize("ref, parameters, cause", [
    ("Mount[/a]", {"atboot": False}, "noauto"), ("Mount[/a]", {"blockdevice": "-"}, "not supported"),
    ("Mount[/a]", {"options": "a b"}, "without spaces"), ("Sshkey[a]", {"key": "A"}, "type is missing"),
    ("Sshkey[a@rsa]", {"host_aliases": "b,c"}, "comma"), ("Sysctl[a/../../b]", {"value": 1}, "not the name"),
    ("Sysctl[a.//.b]", {"value": 1}, "not the name"), ("Mailalias[a]", {"recipient": "b\nc: d"}, "one line"),
    ("Alternative_entry[/a:/b]", {"altname": "a"}, "priority is missing"), ("Resources[user]", {"purge": True}, "can be purged"),
    ("Augeas[a]", {"changes": "save"}, "change 1: the commands are"), ("Augeas[a]", {"changes": "set a[ b"}, "a whole path is missing"),
    ("Augeas[a]", {"changes": "set a 'b\x15c'"}, "control character"), ("Augeas[a]", {"changes": "rm a", "lens": "A.lns"}, "each other"),
    ("Augeas[a]", {"changes": "rm a", "onlyif": "match a == b"}, "onlyif: a list")])
def test_what_is_refused(apply: Apply, ref: str, parameters: dict[str, Any], cause: str) -> None:
    assert cause in apply(resource(ref, **parameters), flags="--noop", status=1)
