#!/usr/bin/python3 -IS
"""Stands in for tofu. A plan file is a copy of plan.json, which is what `show -json` prints. Each call is noted in calls.log."""
import json
import os
import pathlib
import sys

command, last = sys.argv[1], sys.argv[-1]
call = {"argv": sys.argv[1:], "env": {k: v for k, v in os.environ.items() if k.startswith("TF_HTTP_")}}
call["sockets"] = [fd.name for fd in pathlib.Path("/proc/self/fd").iterdir() if fd.is_socket()]
status = int(os.environ.get("STUB_STATUS", 2 if command == "plan" else 0))
if command == "init":
    os.makedirs(".terraform", exist_ok=True)
    pathlib.Path(".terraform/terraform.tfstate").write_text('{"backend": {"type": "http", "config": {"address": null}}}')
elif command == "plan":
    pathlib.Path(last.removeprefix("-out=")).write_bytes(pathlib.Path("plan.json").read_bytes())
elif command == "show":
    print(os.environ.get("STUB_WARNING", ""), end="")
    print(pathlib.Path(last).read_text() if "-json" in sys.argv else os.environ.get("STUB_RENDERING", "Plan: 1 to add."))
elif command == "apply":
    call["file"] = pathlib.Path(last).read_text()
    sys.stdin.read()
with open("calls.log", "a") as calls:
    print(json.dumps(call), file=calls)
sys.exit(status)
