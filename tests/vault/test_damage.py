"""Damaged storage: a wrong byte anywhere is named, or does no harm; no start and no request ends the server by a signal."""
import http.client
import json
import random

import pytest


class WrongData(Exception):
    pass


def serve(server):
    """Starts it, opens it, reads and writes all there is; what is refused is refused."""
    server.spawn()
    server.wait_ready()
    server.unseal()
    for i in range(20):
        answer = server.client.read(f"kv1/k{i}")
        if answer.status < 400 and answer.data != {"v": "v" * 500 * i, "n": i}:
            raise WrongData(answer)
        server.client.write(f"kv1/k{i}", v="v" * 500 * i, n=i)
        server.client.delete(f"kv1/gone{i}")


@pytest.mark.parametrize("seed", range(4))
def test_no_wrong_byte_ends_the_server_by_a_signal(fresh, seed):
    fresh.mount("kv1", "kv")
    for i in range(20):
        fresh.client.must(fresh.client.write(f"kv1/k{i}", v="v" * 500 * i, n=i))
        fresh.client.write(f"kv1/gone{i}", v="v" * 3000)
    for i in range(0, 20, 2):
        fresh.client.delete(f"kv1/gone{i}")
    fresh.stop()
    path, rng = fresh.storage / "store.db", random.Random(seed)
    good = path.read_bytes()
    for _ in range(6):
        text = bytearray(good)
        for page in range(0, len(text), 4096):
            if rng.random() < 0.3:  # its header is what LMDB follows
                text[page + rng.choice([10, 12, 13, 14, 15, 16, 18, 20, rng.randrange(4096)])] ^= 1 << rng.randrange(8)
        path.write_bytes(text)
        try:
            serve(fresh)
        except (AssertionError, OSError, http.client.HTTPException, json.JSONDecodeError):
            pass
        if fresh.stop() != 0:  # it has ended by itself, or was about to
            assert fresh.process.returncode > 0, fresh.fresh_log()[-2000:]
            assert str(path) in fresh.fresh_log(), fresh.fresh_log()[-2000:]
