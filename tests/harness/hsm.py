"""A token of SoftHSM, and seal blocks."""
import os
import subprocess

import pytest

SOFTHSM, PIN = "/usr/lib/softhsm/libsofthsm2.so", "pin-of-the-user"


def block(kind, **settings):
    lines = "".join(f'  {name} = "{value}"\n' for name, value in settings.items() if value is not None)
    return f'seal "{kind}" {{\n{lines}}}\n'


def pkcs11(**settings):
    return block("pkcs11", **{"lib": SOFTHSM, "token_label": "vault", "pin": PIN, "key_label": "aes", **settings})


def make_token(folder):
    """The environment of a token with four keys, and its slot as SLOT."""
    if not os.path.exists(SOFTHSM):
        pytest.skip("softhsm2 is not installed")
    env = {"SOFTHSM2_CONF": str(folder / "conf")}
    (folder / "conf").write_text(f"directories.tokendir = {folder}\n")

    def run(line):
        return subprocess.run(line.split(), env=env, cwd=folder, check=True, capture_output=True, text=True).stdout

    env["SLOT"] = run(f"softhsm2-util --init-token --free --label vault --pin {PIN} --so-pin officer").split()[-1]
    for number, label in enumerate(("aes", "twin", "twin", "rsa")):
        if label == "rsa":
            run("openssl genpkey -algorithm RSA -out key")
        else:  # softhsm2-util reads an AES key as a line of text, so a newline or a zero byte would shorten it.
            (folder / "key").write_text(str(number) * 32)
        run(f"softhsm2-util --import key {'' if label == 'rsa' else '--aes'} --token vault --pin {PIN} --label {label} --id 0{number}")
    return env
