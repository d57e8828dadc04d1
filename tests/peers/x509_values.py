"""Replaces certificates, requests, CRLs and keys in a response with their contents, less what is random."""
import base64
import binascii
import datetime
import re

from vault_values import relative

PEM = r"(?s)-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END \1-----"
CONSTRUCTED, INTEGER, OID, UTF8, PRINTABLE, UTC_TIME, GENERALIZED_TIME = 0x20, 0x02, 0x06, 0x0c, 0x13, 0x17, 0x18
EXTENSIONS = {"2.5.29.14": "key id", "2.5.29.35": "issuer's key id", "2.5.29.15": "key usage", "2.5.29.17": "names",
              "2.5.29.19": "basic constraints", "2.5.29.20": "number", "2.5.29.27": "base number", "2.5.29.30": "name constraints",
              "2.5.29.31": "CRL URLs", "2.5.29.32": "policies", "2.5.29.37": "extended key usage", "2.5.29.46": "delta CRL URLs",
              "1.3.6.1.5.5.7.1.1": "issuer's URLs"}
UNORDERED = ("names", "extended key usage")
KEY_ID_BYTES = 20


def items(der):
    """The tag and the content of each item of DER."""
    found = []
    while der:
        size, start = der[1], 2
        if size & 0x80:
            start += size & 0x7f
            size = int.from_bytes(der[2:start], "big")
        found.append((der[0], der[start:start + size]))
        der = der[start + size:]
    return found


def oid(content):
    arcs, arc = [], 0
    for byte in content:
        arc = arc << 7 | byte & 0x7f
        if byte < 0x80:
            arcs, arc = arcs + [arc], 0
    first = min(arcs[0] // 40, 2)
    return ".".join(map(str, [first, arcs[0] - 40 * first, *arcs[1:]]))


def text(tag, content, key_ids=False):
    """One item on one line, with its tags."""
    if tag & CONSTRUCTED:
        return f"{tag:x}({' '.join(text(*item, key_ids) for item in items(content))})"
    if tag == OID:
        return oid(content)
    if tag in (UTC_TIME, GENERALIZED_TIME):
        moment = datetime.datetime.strptime(content.decode(), "%y%m%d%H%M%S%z" if tag == UTC_TIME else "%Y%m%d%H%M%S%z")
        return relative(moment.timestamp())
    if tag == UTF8:  # Go writes PrintableString where it can, and ours keeps the type that a request has.
        tag = PRINTABLE
    if key_ids and len(content) == KEY_ID_BYTES:
        return "<key id>"
    return f"{tag:x}:{content.decode() if re.fullmatch(rb'[ -~]*', content) else content.hex()}"


def extensions(content):
    described = {}
    for _, extension in items(content):
        identifier, *critical, value = items(extension)
        name = EXTENSIONS.get(oid(identifier[1]), oid(identifier[1]))
        tag, inner = items(value[1])[0]
        if name in UNORDERED:
            shown = " ".join(sorted({text(*item) for item in items(inner)}))
        else:
            shown = text(tag, inner, key_ids="key id" in name)
        described[name] = "critical " * len(critical) + shown
    return described


def signed(der):
    """A certificate, a request or a CRL, which the tags of the signed part tell apart. Anything else is a key."""
    parts = items(items(der)[0][1])
    if [tag for tag, _ in parts] != [0x30, 0x30, 0x03]:
        return {"key": [f"{tag:x}" for tag, _ in parts]}
    body, described = items(parts[0][1]), {"signature": text(*parts[1])}
    if body[0][0] != INTEGER:
        _, _, _, issuer, validity, subject, key, *rest = body
        return {**described, "issuer": text(*issuer), "subject": text(*subject), "validity": text(*validity),
                "key": text(*items(key[1])[0]), **(extensions(items(rest[0][1])[0][1]) if rest else {})}
    if len(body) == 4:
        attributes = [items(items(attribute)[1][1])[0][1] for _, attribute in items(body[3][1])]
        return {**described, "subject": text(*body[1]), "key": text(*items(body[2][1])[0]), **extensions(b"".join(attributes))}
    # The original writes an empty list for an entry without extensions.
    _, _, issuer, this_update, next_update, *entries, (_, wrapped) = body
    return {**described, "issuer": text(*issuer), "validity": [text(*this_update), text(*next_update)],
            "entries": sorted(text(*entry).replace(" 30())", ")") for _, content in entries for entry in items(content)), **extensions(items(wrapped)[0][1])}


def described(value):
    """The same for a decoded JSON value."""
    if isinstance(value, dict):
        return {key: described(member) for key, member in value.items()}
    if isinstance(value, list):
        return [described(item) for item in value]
    if not isinstance(value, str):
        return value
    if blocks := re.findall(PEM, value):
        return {"form": re.sub(PEM, r"<\1>", value), **{str(i): signed(base64.b64decode(body)) for i, (_, body) in enumerate(blocks)}}
    try:
        return signed(base64.b64decode(value, validate=True)) if re.match("M[A-I].{60}", value) else value
    except binascii.Error:
        return value
