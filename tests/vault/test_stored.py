"""Stores as a server left them on disk: they open, with what they hold."""
import json
import lzma
import pathlib
import tarfile

from harness.oidc_provider import Provider
from harness.vault import VaultServer

STORES = pathlib.Path(__file__).parent / "stores"


def start_on(server, name):
    server.storage.mkdir(mode=0o700, parents=True)
    packed = (STORES / f"{name}.db.xz").read_bytes()
    (server.storage / "store.db").write_bytes(lzma.decompress(packed))
    return server.start()


def test_a_store_without_its_last_free_pages_opens():
    """Killed while writers and deleters met in one commit: LMDB counts 15 pages, 13 were written."""
    with VaultServer() as server:
        server.keys = ["b545caf1704195247bea292ef899a8197eff3d3bbee7056dcd58d4129ce3e52b"]
        server.threshold = 1
        server.root_token = "hvs.XRunsLLXD5ORqImeuoAGq1tz"
        start_on(server, "free_pages_missing").unseal()
        client = server.client
        assert client.must(client.read("flat/kept"), 200).data == {"n": 1}
        client.must(client.write("flat/more", n=2))
        server.restart()
        assert server.client.read("flat/more").data == {"n": 2}


def test_a_store_of_format_1_opens_whole():
    """Made by the first version that others may have: secrets, keys, policies, tokens and users."""
    with VaultServer() as server:
        server.keys = ["537141ebdbf9482ad1fe5f53915e05546302667245df3b29c06648ef2be0d089"]
        server.threshold = 1
        server.root_token = "hvs.erFDcyLQupgosmm5KX4q6CfN"
        start_on(server, "version-1").unseal()
        c = server.client
        assert c.must(c.read("flat/a"), 200).data == {"bar": "bacon"}
        assert c.must(c.read("secret/data/app"), 200).data["data"] == {"password": "second"}
        assert c.must(c.read("secret/data/app", version=1), 200).data["data"] == {"password": "first"}
        plain = c.write("transit/decrypt/k", ciphertext="vault:v1:AW1SQGKmcaknRsDuwrD5JSQDu48ZnayTM2jvE0GbG7+U")
        assert c.must(plain).data["plaintext"] == "aGVsbG8="
        assert "BEGIN CERTIFICATE" in c.must(c.read("pki/cert/58:6c:6b:8a:16:a3:6e:7a:e1:97:86:91:bb:3a:97:64:95:92:f8:c2"),
                                             200).data["certificate"]
        ann = c.must(c.write("auth/userpass/login/ann", password="hello")).auth
        assert "reader" in ann["policies"]
        for token in (ann["client_token"], "hvs.VedjcEmvauuDm1fqVmcr9s2gAe92Cse"):
            assert c.read("flat/a", by=token).data == {"bar": "bacon"}
            assert c.write("flat/a", {"bar": "x"}, by=token).status == 403
        provider = Provider(server, "app", assignments="allow_all")
        assert "id_token" in provider.tokens(by=ann["client_token"])


def test_a_raft_member_of_format_1_opens_whole(raft):
    """The standby of two voters, killed after writes, a delete and a rotation."""
    node = raft.new("n2")
    node.keys = ["29ac3adbebc21ed0accb014a0816589a9aeb6bd3c7712fd81130b60c6a09766b"]
    node.threshold = 1
    node.root_token = "hvs.285OSUYGYUl044U11Xk8Um3z"
    with tarfile.open(STORES / "raft-member-1.tar.xz") as packed:
        packed.extraction_filter = getattr(tarfile, "tar_filter", None)
        packed.extractall(node.storage)
    (node.storage / "raft/peers.json").write_text(json.dumps([{"id": "n2", "address": f"127.0.0.1:{node.cluster_port}"}]))
    node.start().unseal()
    assert [node.get(f"kv/k{i}") for i in range(5)] == [None] + [{"x": i} for i in range(1, 5)]
    assert node.get("kv/last") == {"x": "rotated"} and node.members() == {"n2": True}
