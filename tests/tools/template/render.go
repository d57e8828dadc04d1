// Runs the templates of standard input, one JSON object a line, with Go's own text/template: the
// counterpart of render.c, with the same functions.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"text/template"
	"time"
)

type KVPair struct{ Key, Value string }

type job struct {
	Text    string      `json:"text"`
	Data    interface{} `json:"data"`
	Missing string      `json:"missing"`
}

type result struct {
	Out string `json:"out"`
	Err string `json:"err"`
}

var funcs = template.FuncMap{
	"split": strings.Split,
	"add":   func(a, b int) int { return a + b },
	"int64": func(a int) int64 { return int64(a) },
	"fail":  func(s string) (string, error) { return "", errors.New(s) },
	"echo":  func(v interface{}) interface{} { return v },
	"count": func(s string, n ...int) int { return 1 + len(n) },
	"at": func(s int) time.Time {
		return time.Unix(int64(s), 123450000).In(time.FixedZone("CET", 3600))
	},
	"pairs": func() []KVPair { return []KVPair{{"/a", "one"}, {"/b", "two"}} },
}

func run(j job) (r result) {
	var out strings.Builder
	missing := j.Missing
	if missing == "" {
		missing = "default"
	}
	t, err := template.New("t").Funcs(funcs).Option("missingkey=" + missing).Parse(j.Text)
	if err == nil {
		err = t.Execute(&out, j.Data)
	}
	if err != nil {
		r.Err = err.Error()
	}
	r.Out = out.String()
	return r
}

func main() {
	in := bufio.NewScanner(os.Stdin)
	in.Buffer(nil, 64<<20)
	out := json.NewEncoder(os.Stdout)
	out.SetEscapeHTML(false)
	for in.Scan() {
		var j job
		if err := json.Unmarshal(in.Bytes(), &j); err != nil {
			panic(err)
		}
		if err := out.Encode(run(j)); err != nil {
			panic(err)
		}
	}
}
