"""The image service of `rkt cri`, with registries on loopback."""
import base64
import fcntl
import os
import shutil
import threading
import urllib.parse

import grpc
import pytest

from harness.clock import CriWithClock
from harness.cri import FILES, Cri
from harness.disk import disk_of, fill_up
from harness.images import Layered, digest, docker_save, index, tar, write_layout
from harness.pods import busybox
from harness.rkt import TIMEOUT_S
from harness.wait import until
from harness.web import Answer, Registry, Web

SECRET = "hunter2"
BASIC = "Basic " + base64.b64encode(f"me:{SECRET}".encode()).decode()
PASSWORD = dict(username="me", password=SECRET)
ONE, TWO = (Layered({"base": b"shared"}, {"top": text}) for text in (b"one", b"two"))


@pytest.fixture
def cri(rkt):
    with Cri(rkt) as server:
        yield server
        assert SECRET not in server.log


@pytest.fixture
def registry():
    with Registry() as r:
        yield r


def put(registry, name, tag, image):
    return registry.put(name, tag, image).removeprefix("docker://")


def pull(cri, name, **more):
    return cri.PullImage(image=dict(image=name), **more).id


def refusal(cri, name, **more):
    with pytest.raises(grpc.RpcError) as failure:
        pull(cri, name, **more)
    assert SECRET not in failure.value.details()
    return failure.value


def status(cri, name):
    response = cri.ImageStatus(image=dict(image=name))
    return response.image if response.HasField("image") else None


def remove(cri, name):
    cri.RemoveImage(image=dict(image=name))


def tags(cri):
    return {image.id: sorted(image.repo_tags) for image in cri.ListImages().images}


def stored(rkt):
    """The numbers of layers and of trees on the disk. An image of several layers has one more tree, for implied directories."""
    return sum(len(files) for _, _, files in os.walk(rkt.data / "cas/blob")), len(os.listdir(rkt.data / "cas/tree"))


def settles_at(cri, *numbers):
    """kubelet asks ImageFsInfo all the time, and each call is an occasion to free space."""
    until(lambda: cri.ImageFsInfo() and stored(cri.rkt) == numbers)


def require(registry, challenge, authorization):
    def change(request, answer):
        if request.path == "/token" or request.headers.get("authorization") == authorization:
            return answer
        return Answer(401, headers={"WWW-Authenticate": challenge})
    registry.change = change


def test_an_image_is_found_by_all_its_names(cri, registry):
    put(registry, "app", "single", ONE)
    listed = index(ONE.entry())
    name = put(registry, "app", "latest", listed)
    assert status(cri, name) is None
    assert pull(cri, name.removesuffix(":latest")) == ONE.config
    assert stored(cri.rkt) == (2, 3)
    image = status(cri, name)
    assert image.repo_tags == [name] and image.repo_digests == [f"{registry.host}/app@{digest(listed)}"] and image.size > 0
    for other in (ONE.config, ONE.config[7:], ONE.config[7:20], image.repo_digests[0]):
        assert status(cri, other) == image
    assert pull(cri, put(registry, "other", "1", TWO)) == TWO.config
    assert list(cri.ListImages(filter=dict(image=dict(image=name))).images) == [image]
    assert not cri.ListImages(filter=dict(image=dict(image="absent"))).images
    cri.end()
    assert status(cri.serve(), name) == image


def test_one_configuration_is_one_image(cri, registry):
    with Registry() as second:
        names = [put(registry, "a", "1", ONE), put(registry, "b", "2", ONE), put(second, "a", "1", Layered({"base": b"shared"}, {"top": b"one"}, pack=""))]
        assert {pull(cri, name) for name in names} == {ONE.config}
    pinned = put(registry, "c", "1", TWO) + f"@{TWO.digest}"
    pull(cri, pinned)
    assert tags(cri) == {ONE.config: sorted(names), TWO.config: []}
    assert status(cri, pinned).repo_digests == [f"{registry.host}/c@{TWO.digest}"]
    for call in [cri.RemoveImage(image=dict(image=names[0]), later=True) for _ in range(5)]:
        call.result()
    assert tags(cri) == {TWO.config: []}
    settles_at(cri, 2, 3)


def test_a_tag_that_moves_leaves_the_old_image(cri, registry):
    for image, old in ((ONE, {}), (TWO, {ONE.config: []}), (ONE, {TWO.config: []})):
        name = put(registry, "app", "1", image)
        pull(cri, name)
        assert tags(cri) == {image.config: [name], **old}
    remove(cri, name)
    assert tags(cri) == {TWO.config: []} and status(cri, name) is None


def test_the_user_is_a_number_or_a_name(cri, registry):
    for user, want in {"1002": 1002, "1003:1004": 1003, "0": 0, "www-data": "www-data", "www-data:1004": "www-data",
                       "4294967296": "4294967296"}.items():
        image = status(cri, pull(cri, put(registry, "app", "1", Layered({"f": b""}, User=user))))
        assert (image.uid.value if image.HasField("uid") else image.username) == want


def test_what_other_commands_do_is_noticed(rkt, cri, registry):
    plain = Layered({"f": b"saved"}, pack="")
    (rkt.dir / "saved.tar").write_bytes(tar(docker_save({"localhost:5000/saved:3": plain})))
    name = put(registry, "app", "1", ONE)
    keys = [rkt("fetch", "--insecure-options=image,http", "--full", source).out.strip() for source in
            (f"docker://{name}", f"oci:{write_layout(rkt.dir / 'loaded', {'2': TWO})}", f"oci:{rkt.dir}/saved.tar")]
    want = {ONE.config: [name], TWO.config: ["docker.io/library/loaded:2"], plain.config: ["localhost:5000/saved:3"]}
    until(lambda: tags(cri) == want)
    rkt("image", "rm", *keys[1:])
    until(lambda: tags(cri) == {ONE.config: [name]})


def test_records_of_group_members_do_not_count(rkt, cri, registry):
    name = put(registry, "app", "1", ONE)
    pull(cri, name)
    record, = (rkt.data / "cas/image").iterdir()
    os.chown(record, 65534, -1)
    record.with_name("sha512-" + "0" * 64).write_text("damaged")
    until(lambda: tags(cri) == {})
    with pytest.raises(grpc.RpcError, match="there is no image"):
        cri.create(cri.sandbox(), "true", image=ONE.config)
    pull(cri, name)
    assert tags(cri) == {ONE.config: [name]}
    remove(cri, name)
    assert tags(cri) == {}


def test_space_is_freed_when_the_last_container_has_gone(rkt, cri, registry):
    def used():
        usage, = cri.ImageFsInfo().image_filesystems
        assert usage.fs_id.mountpoint == str((rkt.data / "cas").resolve()) and usage.timestamp and usage.inodes_used.value
        return usage.used_bytes.value
    size = 4 << 20
    assert used() < size
    pull(cri, put(registry, "stays", "1", ONE))
    image = pull(cri, put(registry, "app", "1", Layered(busybox() | FILES | {"large": b"x" * size})))
    until(lambda: used() > size and len(list(rkt.data.glob("cas/tree/*/usage"))) == 4)
    container = cri.create(cri.sandbox(), "wc -c < /large", image=image)
    remove(cri, image)
    settles_at(cri, 2, 4)
    cri.StartContainer(id=container)
    assert cri.exited(container).exit_code == 0 and cri.output(container) == f"{size}\n"
    assert cri.status(container).image_id == image and used() > size
    cri.RemoveContainer(id=container)
    settles_at(cri, 2, 3)
    until(lambda: used() < size)


def test_space_is_freed_after_others_have_left_the_store(rkt, cri, registry):
    image = pull(cri, put(registry, "app", "1", ONE))
    locks = [os.open(rkt.data / path, os.O_RDONLY) for path in ("cas", "cas/tree")]
    for fd in locks:
        fcntl.flock(fd, fcntl.LOCK_SH)
    remove(cri, image)
    assert tags(cri) == {} and stored(rkt) == (2, 3)
    cri.end()
    for fd in locks:
        os.close(fd)
    settles_at(cri.serve(), 0, 0)


def test_a_slow_pull_is_shared_and_holds_up_nobody(cri, registry):
    name, release = put(registry, "app", "1", ONE), threading.Event()
    registry.change = lambda request, answer: release.wait(TIMEOUT_S) and answer
    assert tags(cri) == {}  # Once the client is connected, its calls arrive in their order.
    calls = [cri.PullImage(image=dict(image=name), auth=auth, later=True) for auth in (PASSWORD, PASSWORD, PASSWORD, None)]
    until(lambda: len(registry.asked("/manifests/")) == 2)
    calls.pop(0).cancel()
    assert tags(cri) == {} and cri.ImageFsInfo().image_filesystems
    release.set()
    assert {call.result().id for call in calls} == {ONE.config}
    assert len(registry.asked("/manifests/")) == 2 and registry.blobs_asked().count(ONE.layers[0]) == 1


def test_failed_pulls_say_why(cri, registry):
    assert refusal(cri, "Upper Case").code() == grpc.StatusCode.INVALID_ARGUMENT
    missing = refusal(cri, f"{registry.host}/missing")
    assert missing.code() == grpc.StatusCode.UNKNOWN and "manifest unknown" in missing.details()
    registry.change = lambda request, answer: Answer(501)
    assert refusal(cri, f"{registry.host}/app").details().startswith("RegistryUnavailable")


@pytest.mark.parametrize("pack", ["gz", ""])
def test_other_layers_cannot_pass_for_an_image(cri, registry, pack):
    name = put(registry, "app", "1", ONE)
    pull(cri, name)
    forged = Layered({"base": b"shared"}, {"top": b"two"}, pack=pack)
    forged.manifest = forged.manifest.replace(forged.config.encode(), ONE.config.encode())
    assert "as the image says" in refusal(cri, put(registry, "forged", "1", forged)).details()
    assert tags(cri) == {ONE.config: [name]}


def test_other_layers_that_were_never_checked_do_not_block_an_image(rkt, cri, registry):
    image, forged = (Layered(busybox() | FILES | {"top": text}, pack="gz") for text in (b"one", b"two"))
    forged.manifest = forged.manifest.replace(forged.config.encode(), image.config.encode())
    forged.blobs |= image.blobs
    rkt("fetch", "--insecure-options=image,http", registry.put("forged", "1", forged))
    assert cri.run(cri.sandbox(), "cat /top", image=pull(cri, put(registry, "app", "1", image))) == "one"


@pytest.fixture
def small(rkt):
    """A server whose data directory has 8 MiB."""
    with disk_of(8) as disk:
        usual, rkt.data = rkt.data, disk
        with Cri(rkt) as server:
            yield server
        rkt.data = usual


def test_a_pull_that_fills_the_disk_gives_the_space_back(small, registry):
    """There is no image that kubelet could remove."""
    for image in Layered({"a": bytes(3 << 20)}, {"b": bytes(9 << 20)}, pack=""), Layered({"a": bytes(3 << 20)}, {"b": bytes(9 << 20)}):
        assert "No space left" in refusal(small, put(registry, "app", "1", image)).details()
        until(lambda: small.ImageFsInfo() and shutil.disk_usage(small.rkt.data).used < 1 << 20)


def test_a_full_disk_neither_removes_an_image_nor_keeps_one(small, registry):
    for image in ONE, TWO:
        name = put(registry, "app", "1", image)
        small.rkt("fetch", "--insecure-options=image,http", "--pull-policy=update", f"docker://{name}")
    fill_up(small.rkt.data)
    until(lambda: tags(small) == {ONE.config: [], TWO.config: [name]})
    remove(small, name)
    assert list(tags(small)) == [ONE.config]
    (small.rkt.data / "ballast").unlink()
    large = Layered({"b": bytes(9 << 20)})
    name = put(registry, "large", "1", large)
    small.rkt("fetch", "--insecure-options=image,http", f"docker://{name}")
    assert "No space left" in refusal(small, name).details()
    assert status(small, name).id == large.config


def test_the_layers_of_a_failed_pull_do_not_stay_for_ever(rkt, registry):
    def change(request, answer):
        if request.path.endswith(ONE.layers[1]):
            until(lambda: stored(rkt)[0])
            return Answer(404)
        return answer
    with CriWithClock(rkt) as cri:
        remove(cri, pull(cri, put(registry, "app", "1", TWO)))
        settles_at(cri, 0, 0)
        registry.change = change
        refusal(cri, put(registry, "app", "1", ONE))
        cri.skip(3600)
        settles_at(cri, 0, 0)


def test_passwords(cri, registry):
    name = put(registry, "app", "1", ONE) + f"@{ONE.digest}"
    require(registry, 'Basic realm="r"', BASIC)
    for auth in (PASSWORD, dict(auth=BASIC[6:]), dict(PASSWORD, server_address=f"https://{registry.host}/v2/")):
        assert pull(cri, name, auth=auth) == ONE.config
    # The registry is asked although the image is here.
    for auth, text in ((None, "asks for a user"), (dict(PASSWORD, server_address="example.com"), "asks for a user"),
                       (dict(username="you", password=SECRET), "does not accept the pull secret"),
                       (dict(auth=SECRET), "not USER:PASSWORD"), (dict(registry_token=f"{SECRET}\r\nA: b"), "malformed")):
        assert text in refusal(cri, name, auth=auth).details()


def test_tokens(cri, registry):
    name = put(registry, "app", "1", ONE)
    registry.pages["/token"] = b'{"access_token": "granted"}'
    require(registry, f'Bearer realm="{registry.url}/token",service="s"', "Bearer granted")
    pull(cri, name, auth=dict(registry_token="granted"))
    assert "does not accept" in refusal(cri, name, auth=dict(registry_token=SECRET)).details()
    pull(cri, name, auth=PASSWORD)
    pull(cri, name, auth=dict(identity_token=f"{SECRET}&="))
    by_password, by_token = registry.asked("/token")
    assert by_password.headers["authorization"] == BASIC
    assert by_token.method == "POST" and dict(urllib.parse.parse_qsl(by_token.body.decode())) == dict(
        grant_type="refresh_token", refresh_token=f"{SECRET}&=", service="s", scope="repository:app:pull", client_id="rkt")
    registry.pages["/token"] = Answer(401)
    assert "401" in refusal(cri, name, auth=dict(identity_token=SECRET)).details()


def test_plain_http_stays_on_loopback(rkt, registry, monkeypatch):
    name = put(registry, "app", "1", ONE)
    with Web() as proxy:
        monkeypatch.setenv("http_proxy", proxy.url)
        monkeypatch.setenv("no_proxy", "example.com")
        with Cri(rkt) as cri:
            assert pull(cri, name, auth=PASSWORD) == ONE.config
            # A URL with a user never counts as loopback, so this one stands for another machine's.
            require(registry, f'Bearer realm="http://user@{registry.host}/token"', "Bearer granted")
            assert "http:// URLs need" in refusal(cri, name, auth=PASSWORD).details()
    assert not proxy.requests and not registry.asked("/token")


def test_mirrors_come_first_and_get_no_secret(rkt, registry):
    with Registry() as mirror, Cri(rkt, f"--registry-mirror={registry.host}={mirror.url}/") as cri:
        mirrored, direct = put(registry, "a/app", "1", TWO), put(registry, "a/app", "2", TWO)
        put(mirror, "a/app", "1", ONE)
        require(registry, "Basic", BASIC)
        assert pull(cri, mirrored, auth=PASSWORD) == ONE.config and not registry.requests
        assert pull(cri, direct, auth=PASSWORD) == TWO.config and mirror.asked("/manifests/2")
        assert tags(cri) == {ONE.config: [mirrored], TWO.config: [direct]}
        require(mirror, "Basic", BASIC)
        assert pull(cri, mirrored, auth=PASSWORD) == TWO.config
        assert not any("authorization" in request.headers for request in mirror.requests)
        assert "cannot pull from the mirror" in cri.log and SECRET not in cri.log


def test_a_mirror_that_says_https_is_not_asked_in_plain(rkt, registry):
    with Registry() as mirror, Cri(rkt, f"--registry-mirror={registry.host}=https://{mirror.host}") as cri:
        put(mirror, "app", "1", TWO)
        assert pull(cri, put(registry, "app", "1", ONE)) == ONE.config and not mirror.requests


def test_a_wrong_mirror_is_refused(rkt):
    result = rkt("cri", f"--listen={rkt.dir}/cri.sock", "--registry-mirror=mirror", status=None)
    assert result.status != 0 and "expected HOST=URL" in result.err
