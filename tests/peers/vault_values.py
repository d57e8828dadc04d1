"""Replaces what differs between any two Vault servers (identifiers, times, keys) with a description of its form."""
import datetime
import re
import subprocess
import time

HOUR_S = 3600
# The tests ask for whole hours, so a remaining time that is rounded to this step does not depend on the machine's speed.
TTL_STEP_S = 1800
COUNTDOWNS = ("ttl", "lease_duration")
UNIX_TIMES = ("creation_time", "expiration", "revocation_time", "server_time_utc")


def relative(seconds):
    return f"now{round((seconds - time.time()) / HOUR_S):+}h"


def timestamp(found):
    if found["date"].startswith("0001"):
        return found[0]
    moment = datetime.datetime.fromisoformat(f"{found['date']}T{found['time']}{found['zone'].replace('Z', '+00:00')}")
    return f"<time {relative(moment.timestamp())}>"


def pem(found):
    """A certificate is described by its names and uses, and any other block by its label."""
    if found[1] != "CERTIFICATE":
        return f"<{found[1]}>"
    said = subprocess.run(["openssl", "x509", "-noout", "-subject", "-issuer", "-ext",
                           "subjectAltName,keyUsage,extendedKeyUsage,basicConstraints"],
                          input=found[0], check=True, capture_output=True, text=True).stdout
    entries = re.split(r"\n(?! )", said.strip())  # openssl indents the value of an extension below its name.
    return f"<CERTIFICATE {'; '.join(sorted(' '.join(entry.split()) for entry in entries))}>"


FORMS = [
    (r"(?s)-----BEGIN ([A-Z0-9 ]+)-----.*?-----END \1-----", pem),
    (r"(?P<date>\d{4}-\d\d-\d\d)T(?P<time>\d\d:\d\d:\d\d)(\.\d+)?(?P<zone>Z|[+-]\d\d:\d\d)", timestamp),
    (r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "<uuid>"),
    (r"\b(hv[sb])\.[\w-]{20,}", r"<\1 token>"),
    (r"\b(vault:v\d+:)[\w+/=-]+", r"\1<base64>"),
    (r"\b[0-9a-f]{2}([:-][0-9a-f]{2}){15,}\b", "<serial>"),
    (r"_[0-9a-f]{8}\b", "_<id>"),  # The accessor of a mount.
    (r"\b([A-Za-z0-9]{24}|[A-Za-z0-9]{31})\b", "<id>"),  # Accessors and the ends of lease ids. One request compares the length.
    (r"127\.0\.0\.1:\d+", "<address>"),
]


def stable_text(text):
    for pattern, replacement in FORMS:
        text = re.sub(pattern, replacement, text)
    return text


def stable(value, key=""):
    """The same for a decoded JSON value. key is the name of the field that holds it."""
    if isinstance(value, dict):
        return {stable_text(k): stable(v, k) for k, v in value.items()}
    if isinstance(value, list):
        return [stable(v, key) for v in value]
    if isinstance(value, str):
        return stable_text(value)
    if type(value) is int and value > TTL_STEP_S:
        if key in COUNTDOWNS:
            return round(value / TTL_STEP_S) * TTL_STEP_S
        if key in UNIX_TIMES or key.isdigit():  # transit lists the creation time of each version under its number.
            return f"<unix time {relative(value)}>"
    return value
