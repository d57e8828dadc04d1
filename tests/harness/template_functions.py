"""The functions of templates as the sources have them, and a way to try many expressions in one run of consul-template."""
import json
import re
import subprocess
import tempfile

from harness.api import ROOT

MACROS = (("LEAF", "string,[]any,[]any,int"), ("TWO", "any,any"), ("ANY_MAP", "map"), ("VALUE_ANY", "any"), ("reflect.Value", "any"), ("[]PAIR", "pairs"))
BATCH = 1000  # templates in one run
FAILS = "(fails)"
SOURCES = {"confd": ["src/confd"], "consul-template": ["src/consul-template", "lib/sprig"]}


def functions(program):
    """The name and the types of the arguments of every row in the tables of functions and methods."""
    found = set()
    for folder in ("lib/template", *SOURCES[program]):
        for path in (ROOT / folder).rglob("*.c"):
            if path.name.startswith(("test_", "fuzz_")):
                continue
            text = path.read_text()
            for table in re.findall(r"struct template_func \w+\[\] = \{(.*?)\{NULL\}", text, flags=re.S):
                for name, takes in re.findall(r'\{"(\w+)",\s*(.*?),\s*\w+\}', table, flags=re.S):
                    for macro, value in MACROS:
                        takes = re.sub(r'["\s]|_TYPE', "", takes).replace(macro, value)
                    found.add((name, takes))
                found |= {(name, "...any") for name in re.findall(r'\b[A-Z]+\("(\w+)"\)', table)}
    return sorted(found)


def render_batch(binary, texts, env):
    templates = [{"contents": f"{text}@@", "destination": f"@@{i}", "error_fatal": False} for i, text in enumerate([*texts, "the end"])]
    with tempfile.NamedTemporaryFile("w", suffix=".json") as config, tempfile.TemporaryFile() as log:
        json.dump({"template": templates}, config, ensure_ascii=False)
        config.flush()
        with subprocess.Popen([binary, "-dry", "-config", config.name], stdout=subprocess.PIPE, stderr=log, env=env) as process:
            output = b""
            while b"the end@@" not in output and (more := process.stdout.read1()):
                output += more
            process.kill()
        log.seek(0)
        assert b"the end@@" in output, log.read()[-2000:]
    made = dict(re.findall(r"> @@(\d+)\n(.*?)@@(?=> @@|\Z)", output.decode(errors="backslashreplace"), flags=re.S))
    return [made.get(str(i), FAILS) for i in range(len(texts))]


def render(binary, texts, **env):
    """What each of the templates gives, or FAILS. They must not wait for data."""
    texts = list(dict.fromkeys(texts))
    batches = (texts[at:at + BATCH] for at in range(0, len(texts), BATCH))
    return dict(zip(texts, (result for batch in batches for result in render_batch(binary, batch, {"PATH": "/usr/bin:/bin", **env}))))
