"""The values that are sent for a field, by its type in an OpenAPI document. Each function's first value is the usual one."""
import json


def integers(n):
    return {"number": n, "text": str(n), "zero": 0, "zero as text": "0", "negative": -1, "empty": ""}


def booleans(_):
    return {"true": True, "false": False, "true as text": "true", "false as text": "false", "one": 1, "one as text": "1", "empty": ""}


def durations(s):
    return {"seconds": s, "seconds as text": str(s), "with unit": f"{s}s", "mixed units": f"{s // 60 - 1}m60s", "days": "1d",
            "fraction": "1.5h", "zero": 0, "zero as text": "0", "zero with unit": "0s", "negative": -1, "empty": ""}


def lists(items):
    values = {"list": items, "other order": items[::-1], "repeated": items + items[:1], "empty list": [], "empty": ""}
    if all(isinstance(item, str) for item in items):
        values |= {"one text": items[0], "commas": ",".join(items), "commas and blanks": " , ".join(items), "empty item": [""]}
    return values


def pairs(members):
    texts = [f"{key}={value}" for key, value in members.items()]
    return {"object": members, "list of pairs": texts, "one pair": texts[0], "empty object": {}, "empty list": [], "empty": ""}


def objects(members):
    return {"object": members, "JSON text": json.dumps(members), "empty object": {}, "empty": ""}


def texts(text):
    return {"text": text, "upper case": text if "$" in text or "\n" in text else text.upper(), "empty": ""}


# By format or type: the spellings, the sample, and the name of the spelling that clears the field.
KINDS = {
    "integer": (integers, 3, "zero"),
    "number": (integers, 3, "zero"),
    "boolean": (booleans, True, "false"),
    "duration": (durations, 7200, "zero"),
    "array": (lists, ["b", "A"], "empty list"),
    "kvpairs": (pairs, {"b": "1", "a": "x"}, "empty object"),
    "object": (objects, {"b": "1", "a": "x"}, "empty object"),
    "string": (texts, "text", "empty"),
}
ABSENT = object()


def cases(schema, sample=None, also=()):
    """The values that each case of a field writes, one after the other. A string whose sample is a number is a duration."""
    kind = schema["format"] if schema.get("format") in KINDS else schema.get("type", "string")
    spell, default, clears = KINDS["duration" if kind == "string" and isinstance(sample, int) else kind]
    values = spell(default if sample is None else sample)
    usual = next(iter(values.values()))
    return {**{name: [value] for name, value in values.items()}, "null": [None],
            **{f"also {index}": [value] for index, value in enumerate(also, 1)},
            "twice": [usual, usual], "then cleared": [usual, values[clears]], "then null": [usual, None], "then absent": [usual, ABSENT]}
