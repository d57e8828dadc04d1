"""`stead demo kubernetes` where Kubernetes is missing. tests/peers runs all of it."""
import os
import shutil
import subprocess

import pytest

from harness.ring import needs, program

pytestmark = needs("stead")
PROGRAMS = "kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl".split()
TOOLS = "bash cat dirname grep mktemp readlink rm sed sort tail uname".split()


@pytest.mark.parametrize("on_path,in_directory", [([], []), (["kubectl"], ["kube-apiserver", "kube-proxy"])])
def test_it_names_what_is_missing_and_where_to_get_it(tmp_path, on_path, in_directory):
    for folder, names in ("path", on_path), ("kubernetes", in_directory), ("tmp", []):
        (tmp_path / folder).mkdir()
        for name in names:
            (tmp_path / folder / name).symlink_to(shutil.which("false"))
    for name in TOOLS:
        (tmp_path / "path" / name).symlink_to(shutil.which(name))
    done = subprocess.run([program("stead"), "demo", "kubernetes"], capture_output=True, text=True, timeout=60, env={
        "PATH": tmp_path / "path", "KUBERNETES_BIN": tmp_path / "kubernetes", "TMPDIR": tmp_path / "tmp"})
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr.splitlines()[0].split(": ")[-1].split() == [name for name in PROGRAMS if name not in on_path + in_directory]
    assert "https://dl.k8s.io/" in done.stderr and "conda-forge" in done.stderr
    assert not os.listdir(tmp_path / "tmp")


@pytest.mark.parametrize("kubectl,message", [("false", "kubectl does not run"), ("true", "stead's etcd is missing")])
def test_it_starts_nothing_without_a_kubectl_or_its_own_programs(tmp_path, kubectl, message):
    for name in "stead-demo-kubernetes", "stead-demo-fleet-lib", "stead-demo-lib":
        shutil.copy(os.path.join(os.path.dirname(program("stead")), name), tmp_path)
    (tmp_path / "path").mkdir()
    for name in *PROGRAMS, "etcd", "etcdctl", "rkt":
        (tmp_path / "path" / name).symlink_to(shutil.which(kubectl))
    done = subprocess.run([tmp_path / "stead-demo-kubernetes"], capture_output=True, text=True, timeout=60, env={
        "PATH": f"{tmp_path}/path:{os.defpath}", "TMPDIR": tmp_path})
    assert (done.returncode, done.stdout) == (1, "") and message in done.stderr


def test_a_command_that_runs_out_of_time_says_so():
    library = os.path.join(os.path.dirname(program("stead")), "stead-demo-fleet-lib")
    script = 'source "$0"; machines() { "${@:3}"; }; PATIENCE=0.1; silently a "sleep 60 | cat"'
    done = subprocess.run(["bash", "-c", script, library], capture_output=True, text=True, timeout=30, env={"PATH": os.defpath})
    assert done.returncode == 1 and "timeout: sending signal TERM" in done.stdout
