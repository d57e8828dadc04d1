"""Makes plan files as OpenTofu writes them: a zip archive with a protobuf message, whose values are MessagePack."""
import io
import warnings
import zipfile

ACTIONS = {"create": 1, "read": 2, "update": 3, "delete": 5, "replace": 6, "forget": 8}
UNKNOWN = b"\xd4\0\0"


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def packed(value):
    """Encodes small maps and short strings. Bytes are encoded already."""
    if isinstance(value, dict):
        return bytes([0x80 | len(value)]) + b"".join(packed(k) + packed(v) for k, v in value.items())
    return bytes([0xa0 | len(value)]) + value.encode() if isinstance(value, str) else value


def change(address, action, after=b"\x80", drift=False, more=b""):
    number = ACTIONS.get(action, action)
    values = field(2, field(1, packed(after))) * (1 if number in (0, 1, 5, 8) else 2)
    return field(18 if drift else 3, field(13, address.encode()) + field(9, field(1, number) + values) + more)


def message(*fields, version=3, backend=b"http", settings=b"\x80"):
    return field(1, version) + field(13, field(1, backend) + field(2, field(1, packed(settings)))) + b"".join(fields)


def archive(plan, *entries, serial=0, lineage="", method=zipfile.ZIP_DEFLATED):
    file = io.BytesIO()
    with warnings.catch_warnings(action="ignore"), zipfile.ZipFile(file, "w") as z:
        for name, content in ("tfplan", plan), ("tfstate", f'{{"serial":{serial},"lineage":"{lineage}"}}'), *entries:
            z.writestr(zipfile.ZipInfo(name), content, method)
    return file.getvalue()
