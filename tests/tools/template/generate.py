"""Random templates over cases.DATA: mostly right, sometimes not."""
import random

LEAVES = {
    "str": [".name", ".empty", "\"a b\"", "`x`", "$.name", "(index .names 1)", ".text", "(print .n .name)"],
    "int": ["3", "0", "-7", "'c'", "(len .names)", "(add 1 2)", "0x10", "(len .name)"],
    "num": [".n", ".frac", ".big", "1.5", "2e3"],
    "bool": [".yes", ".no", "true", "false", "(eq .name \"web\")", "(lt 1 2)"],
    "list": [".names", ".list", ".none", "(split \"a,b,c\" \",\")", ".servers", "pairs"],
    "map": [".map", ".void", "(index .servers 0)"],
    "none": [".missing", ".nothing", ".map.c", ".map.x.y"],
}


class Generator:
    def __init__(self, seed):
        self.r = random.Random(seed)
        self.vars = []

    def value(self, kind=None, depth=0):
        r = self.r
        kind = kind or r.choice(list(LEAVES))
        if r.random() < 0.02:
            kind = r.choice(list(LEAVES))  # of the wrong type, perhaps
        if self.vars and r.random() < 0.2:
            return r.choice(self.vars)
        if depth > 2 or r.random() < 0.4:
            return r.choice(LEAVES[kind])
        sub = lambda k=None: self.value(k, depth + 1)  # noqa: E731
        made = {
            "str": lambda: r.choice(["(printf %s %s)" % (r.choice(["\"%v\"", "\"%5v|\"", "\"%q\"", "\"%s\"", "\"%d\"", "\"%-4v.\"", "\"%T\""]), sub()),
                                     "(print %s %s)" % (sub(), sub()), "(html %s)" % sub("str"), "(%s | urlquery)" % sub("str"), "(slice %s 0 1)" % sub("str")]),
            "int": lambda: r.choice(["(add %s %s)" % (sub("int"), sub("int")), "(len %s)" % sub(r.choice(["str", "list", "map"]))]),
            "num": lambda: sub("num"),
            "bool": lambda: r.choice(["(%s %s %s)" % (r.choice(["eq", "ne", "lt", "le", "gt", "ge"]), a, b) for k in ["str", "int", "num"] for a, b in [(sub(k), sub(k))]]
                                     + ["(not %s)" % sub(), "(and %s %s)" % (sub(), sub()), "(or %s %s)" % (sub(), sub())]),
            "list": lambda: r.choice(["(slice %s 1)" % sub("list"), "(split %s \"e\")" % sub("str")]),
            "map": lambda: sub("map"),
            "none": lambda: "(index %s \"none\")" % sub("map"),
        }
        return made[kind]()

    def block(self, depth=0):
        return "".join(self.piece(depth) for _ in range(self.r.randint(1, 4)))

    def action(self, text):
        left, right = self.r.choice(["{{", "{{", "{{- "]), self.r.choice(["}}", "}}", " -}}"])
        return left + text + right

    def piece(self, depth):
        r, seen = self.r, list(self.vars)
        kind = r.choice(["text", "value", "value", "pipe", "set"] + (["if", "range", "with"] if depth < 3 else []))
        if kind == "text":
            return r.choice([" a ", "\n", "x\n  ", "- ", "}", "{"])
        if kind == "value":
            return self.action(self.value().strip("()") if r.random() < 0.1 else self.value())
        if kind == "pipe":
            return self.action("%s | %s" % (self.value(), r.choice(["print", "len", "printf \"%v\"", "html", "not", "print 1", "eq 3"])))
        if kind == "set":
            name = "$v%d" % r.randint(0, 2)
            assign = "=" if name in self.vars and r.random() < 0.5 else ":="
            text = self.action("%s %s %s" % (name, assign, self.value()))
            self.vars.append(name)
            return text
        head = {"if": "if " + self.value(), "with": "with " + self.value(), "range": "range " + self.value("list")}[kind]
        if kind == "range" and r.random() < 0.5:
            head = "range $i, $e := " + self.value(r.choice(["list", "map"]))
            self.vars += ["$i", "$e"]
        text = self.action(head) + (self.block(depth + 1) if kind == "if" else "{{.}}" + r.choice(["", "{{$.name}}", "{{with $}}" + self.block(depth + 1) + "{{end}}"]))
        if kind == "range" and r.random() < 0.3:
            text += "{{%s}}z" % r.choice(["break", "continue"])
        self.vars = list(seen)
        if r.random() < 0.4:
            text += self.action("else") + self.block(depth + 1)
        self.vars = seen
        return text + self.action("end")


def templates(seed, n):
    return [Generator(seed * 1000003 + i).block() for i in range(n)]
