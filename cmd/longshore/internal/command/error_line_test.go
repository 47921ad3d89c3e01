// SPDX-License-Identifier: Apache-2.0

//go:build unix

package command

import (
	"cmp"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// The outputs of real programs, with shorter paths and fewer frames. Node itself runs in the integration tier.
var errorOutputs = map[string]struct{ stderr, want string }{
	"Python": {`Traceback (most recent call last):
  File "/app/a.py", line 4, in <module>
    raise ValueError("card declined")
ValueError: card declined
`, "ValueError: card declined"},
	"Python, several lines": {`Traceback (most recent call last):
  File "/app/a.py", line 4, in <module>
OperationalError: connection failed
	Is the server running?
`, "OperationalError: connection failed"},
	"PHP": {`PHP Fatal error:  Uncaught RuntimeException: card declined in /app/a.php:1
Stack trace:
#0 /app/a.php(1): charge()
#1 {main}
  thrown in /app/a.php on line 1
`, "Uncaught RuntimeException: card declined in /app/a.php:1"},
	"PHP, with a cause": {`PHP Fatal error:  Uncaught Exception: inner in /app/b.php:1
Stack trace:
#0 {main}

Next LogicException: outer in /app/b.php:1
Stack trace:
#0 {main}
  thrown in /app/b.php on line 1
`, "LogicException: outer in /app/b.php:1"},
	"Ruby": {
		"a.rb:1:in `charge': card declined (ArgumentError)\n\tfrom a.rb:1:in `a'\n\tfrom a.rb:1:in `<main>'\n",
		"a.rb:1:in `charge': card declined (ArgumentError)",
	},
	"Java": {`Exception in thread "main" java.lang.IllegalStateException: card declined
	at A.main(A.java:1)
Caused by: java.io.IOException: inner
	at A.main(A.java:1)
	... 1 more
`, "java.lang.IllegalStateException: card declined"},
	"Go": {`panic: card declined

goroutine 1 [running]:
main.main()
	/app/g.go:2 +0x25
`, "panic: card declined"},
	"Rust": {
		"\nthread 'main' (23684) panicked at r.rs:1:12:\ncard declined\nnote: run with `RUST_BACKTRACE=1` environment variable to display a backtrace\n",
		"card declined",
	},
	"a line after a trace": {"Error: first try\n    at charge (a.js:1:1)\ngiving up\n", "giving up"},
	"a Ruby warning":       {"a.rb:7:in `load': warning: already initialized constant X\ngiving up\n", "giving up"},
	"JSON":                 {"{\n  \"error\": 1\n}\n", "}"},
	"nothing":              {" \n", ""},
	"long line":            {"no card " + strings.Repeat("x", 300) + " for Ada", "no card " + strings.Repeat("x", 118) + "..." + strings.Repeat("x", 118) + " for Ada"},
	"long error":           {"Error: " + strings.Repeat("x", 300) + "\n    at a.js:1:1", "Error: " + strings.Repeat("x", 249)},
}

func TestErrorIsTheLineThatNamesIt(t *testing.T) {
	for name, tt := range errorOutputs {
		if got := errorLine(1, []byte(tt.stderr)); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestHandledExceptionIsNotTheErrorOfALaterExit(t *testing.T) {
	for _, language := range []string{"Python", "Ruby"} {
		if got := errorLine(70, []byte(errorOutputs[language].stderr+"no address\n")); got != "no address" {
			t.Errorf("%s: got %q, want the last line", language, got)
		}
	}
}

// The files are the outputs of real programs, with shorter paths. PHP ran without php.ini.
func TestCrashKeepsItsExceptionAndItsTrace(t *testing.T) {
	for name, want := range map[string]string{
		"pydantic":   "pydantic_core._pydantic_core.ValidationError: 2 validation errors for Order",
		"sqlalchemy": "sqlalchemy.exc.OperationalError: (sqlite3.OperationalError) no such table: orders",
		"httpx":      "httpx.HTTPStatusError: Server error '503 Service Unavailable'",
		"psycopg":    "psycopg.OperationalError: connection is bad",
		"taskgroup":  "ValueError: card declined",
		"ruby-raise": "raise.rb:1:in `<main>': card declined (RuntimeError)",
		"ruby-cause": "cause.rb:1:in `charge': card declined (ArgumentError)",
		"ruby-typo":  "typo.rb:2:in `<main>': undefined local variable or method `ordr'",
		"java":       "java.lang.IllegalStateException: card declined",
		"php-throw":  "Uncaught RuntimeException: card declined",
		"php-memory": "Fatal error: Allowed memory size",
	} {
		path := "testdata/traces/" + name + ".txt"
		script := "cat " + path + " >&2; echo 'secret payload'; exit 1"
		if strings.HasPrefix(name, "php") {
			script = "cat " + path + "; exit 255"
		}
		c, _ := shell(t, script)
		_, err := c.Run(t.Context(), input("x"))
		got, ok := errors.AsType[*ExitError](err)
		if !ok || !strings.HasPrefix(got.Stderr, want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
			continue
		}
		trace := strings.TrimSpace(strings.TrimPrefix(filetest.Text(t, path), "secret payload"))
		wantEnd := string(lastBytes([]byte(trace), core.MaxStackBytes))
		if end := cmp.Or(got.Output, got.Stderr); end != wantEnd {
			t.Errorf("%s: kept %q, want %q", name, end, wantEnd)
		}
	}
}

func TestWorkersCrashLeavesOutTheOutputOfEarlierMessages(t *testing.T) {
	c, _ := shell(t, `read -r line; echo earlier >&2
		echo "$line" | sed 's/^ *{"id":"\([^"]*\)".*/{"id":"\1"}/'
		read -r line; printf '\nFatal error: no card in a.php on line 1\n'; echo later >&2; exit 255`)
	w, err := startWorker(c, input("x"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.exchange(t.Context(), input("x")); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the first output is read", func() bool { return w.stderr.sinceRequest.Load() > 0 })
	_, err = w.exchange(t.Context(), input("y"))
	const want = "later\n\nFatal error: no card in a.php on line 1"
	if got, ok := errors.AsType[*ExitError](err); !ok || got.Output != want {
		t.Errorf("got %#v from %v, want the output %q", got, err, want)
	}
}

func FuzzErrorLine(f *testing.F) {
	for _, tt := range errorOutputs {
		f.Add([]byte(tt.stderr))
	}
	f.Fuzz(func(t *testing.T, stderr []byte) {
		if got := errorLine(1, stderr); len(got) > maxLineBytes || strings.Contains(got, "\n") || !utf8.ValidString(got) {
			t.Errorf("got %q, want one short line of text", got)
		}
		end := printableEnd(errorOutput(phpFatalStatus, stderr, stderr[len(stderr)/2:]))
		if len(end) > core.MaxStackBytes || strings.ContainsAny(end, "\x00\x1b") || !utf8.ValidString(end) {
			t.Errorf("got %q, want printable text that fits a dead letter", end)
		}
	})
}
