"""etcdctl user add and user passwd: what a script that pipes in no password gets."""
import grpc
import pytest

from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours

pytestmark = needs_ours


def test_a_blank_line_makes_a_user_whom_no_password_logs_in(new_server):
    server = new_server(args=["--bcrypt-cost=4"]).start()
    ctl = Ctl(server, our_etcdctl())
    done = ctl.run("user", "add", "ann", "--interactive=false", stdin="\n")
    assert done.stdout == "User ann created\n" and "only with a certificate" in done.stderr
    for line in "user add root:secret", "user grant-role root root", "auth enable":
        ctl(*line.split())
    assert server.api.Authenticate(name="root", password="secret").token
    with pytest.raises(grpc.RpcError):
        server.api.Authenticate(name="ann", password="")


@pytest.mark.parametrize("command, stdin", [("add ann", ""), ("add ann", " "), ("add root", "\n"), ("passwd ann", "\n")])
def test_an_empty_password_is_refused_otherwise(shared, command, stdin):
    done = Ctl(shared, our_etcdctl()).run("user", *command.split(), "--interactive=false", stdin=stdin)
    assert done.returncode == 128 and "empty password" in done.stderr


def test_a_password_that_is_cut_at_a_blank_brings_a_warning(new_server):
    ctl = Ctl(new_server(args=["--bcrypt-cost=4"]).start(), our_etcdctl())
    for command, line, warns in ("add", "two words\n", True), ("passwd", "two\twords\n", True), ("passwd", " one \n", False):
        done = ctl.run("user", command, "ann", "--interactive=false", stdin=line)
        assert done.returncode == 0 and ("only the first word" in done.stderr) == warns
