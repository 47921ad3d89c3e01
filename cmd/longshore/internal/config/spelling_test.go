// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// fragment is a part of a service file.
type fragment struct{ top, settings, sub string }

func (f fragment) text() []byte {
	if !strings.Contains(f.sub, "exec") {
		f.sub += "\n    exec: {command: [cat]}"
	}
	return fmt.Appendf(nil, "%s\nendpoints:\n  in:\n    transport: pipe\n    settings:\n      %s\nsubscriptions:\n  - from: in\n    name: a\n    %s\n", f.top, f.settings, f.sub)
}

func (f fragment) parse() (*File, error) {
	return Parse("x", f.text(), func(name string) (string, bool) {
		v, ok := map[string]string{"HOME": "/home/me", "N": "010", "EMPTY": "", "PASS": "hush"}[name]
		return v, ok
	})
}

func top(s string) fragment     { return fragment{top: s} }
func setting(s string) fragment { return fragment{settings: s} }
func sub(s string) fragment     { return fragment{sub: s} }

func inDirectoryWithSecrets(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"pass": "\ufeff hush \r\n", "utf16": "\xff\xfeh\x00", "unmarked": "h\x00", "latin1": "hush\xe9", "empty": "\n", "url": "http://a/b \r\n"} {
		filetest.Write(t, name, text)
	}
}

func TestLiteralSettingsKeepTheirValue(t *testing.T) {
	for text, warning := range map[string]string{
		"${PASS}": "x:6:17: endpoints.in.settings.password: contains a reference that is not expanded; write ${env:PASS}",
		"$PASS":   "${env:PASS}", "${X:-1}": "${env:X}", "${{ env.X }}": "${env:X}", "${env:X": "${env:X}", "$(X)": "${env:X}",
		"a${hush}": "${env:NAME}", "${file:/a}": "${secret:NAME}", "${secret:a}": "add secrets", "“a”": "straight quotes",
		"$SYS/a": "", "~/x": "", "yes": "", "1d": "", "10MB": "",
	} {
		f, err := setting("password: " + text).parse()
		if err != nil {
			t.Fatal(err)
		}
		got, warnings := f.Endpoints["in"].Settings["password"], strings.Join(f.Warnings(), "\n")
		if got != text || !strings.Contains(warnings, warning) || warning == "" && warnings != "" {
			t.Errorf("%s: got %q with warnings %q, want it unchanged with %q", text, got, warnings, warning)
		}
	}
}

func TestMistakesGiveOneErrorWithoutSecrets(t *testing.T) {
	inDirectoryWithSecrets(t)
	secret := func(file string) fragment {
		return fragment{top: "secrets: {p: '" + file + "'}", settings: "password: ${secret:p}"}
	}
	for typed, want := range map[fragment]string{
		sub("max_attempts: 010"):                 "octal; remove the leading zero",
		sub("rate_limit: {per_second: 010}"):     "octal",
		sub("max_attempts: 1KB"):                 "use an integer",
		sub("max_attempts: ${env:PASS}"):         "is the value of ${env:PASS}; use an integer",
		sub("max_elapsed: ${env:PASS}"):          "is not a duration",
		sub("window: {bytes: 10M}"):              "write the unit as MiB or MB",
		top("memory_budget: 256m"):               `"256m" has an ambiguous unit`,
		top("memory_budget: ${env:N}g"):          "the value of ${env:N}g has an ambiguous unit; write the unit as GiB or GB",
		top("memory_budget: 1.1GiB"):             `"1.1GiB" is not a size in whole bytes`,
		top("memory_budget: ${env:PASS}"):        "the value of ${env:PASS} is not a size",
		sub("window: {bytes: 0MB}"):              `"0MB" is out of range`,
		sub(`max_attempts: "0"`):                 `"0" is out of range`,
		sub(`rate_limit: {per_second: "-1"}`):    `"-1" is out of range`,
		sub(`paused: !!bool ""`):                 "use true or false",
		sub("exec: jq . | wc"):                   "contains |, but commands run without a shell",
		sub("exec: echo $HOME"):                  "contains $",
		sub("exec: |\n      a\n      b"):         "line break",
		sub("exec: echo it's"):                   "unmatched '",
		sub("retry_to: {to: in, keep_name: no}"): "set name",

		sub("forward: {to: in, name: a, name_template: '{name}'}"):             "keep one",
		sub("forward: {to: in, name_template: 'a/{id}'}"):                      `invalid placeholder "{id}"`,
		sub("forward: {to: in, name_template: {name}}"):                        "in quotes",
		sub("forward: {to: in, name_template: a/{header:id}}"):                 "x:10:40: YAML reads this brace",
		setting("a: ${env:N}\n      b: {c: '${env:N}',\n        d: ${env:N}}"): "x:8:12: YAML reads this brace as the start of a mapping; put the whole value in quotes",

		setting("a: caf\xe9"):            "x:6:13: the file is not UTF-8",
		setting("a: ${env:X:hush}"):      "${env:NAME:-DEFAULT}",
		setting("a: ${env:X:-${env:N}}"): "another reference",
		setting("<<: 1"):                 "<<: *name",
		setting("&a {<<: [*a, *a]}"):     "too large",
		secret("hush"):                   syscall.ENOENT.Error(),
		secret("latin1"):                 "not UTF-8",
		secret("unmarked"):               "zero byte",
		secret("empty"):                  "is empty",
		secret("${secret:p}"):            "cannot refer to a secret",

		{top: "secrets: {p: absent}", sub: "http: {url: '${secret:p}'} # no exec"}: syscall.ENOENT.Error(),

		{top: "secrets: {p: pass}", settings: "a: ${secret:q}"}: `unknown secret "q"`,

		{top: "secrets: {p: pass}", settings: "token_file: ${secret:p}"}: "takes a path",
	} {
		_, err := typed.parse()
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "\n") || strings.Contains(got, "hush") {
			t.Errorf("%v: got %s, want only %q", typed, got, want)
		}
	}
}

func TestUnusedSectionsNeedNoVariablesOrSecrets(t *testing.T) {
	text := fragment{
		top: "secrets: {p: missing}\njournal: {path: a.db}", settings: "password: ${secret:p}",
		sub: "backoff: {delays: ['${env:X}']}\n    exec: ~/x\n    forward: {to: in, name_template: '${env:X}/{name}'}",
	}.text()
	if f, err := parse("x", text, variables{lookup: environment, pathPrefix: "journal."}); err != nil || f.Journal.Path != "a.db" {
		t.Errorf("got %+v, %v", f, err)
	}
}

func TestManyErrorsAreCounted(t *testing.T) {
	var keys strings.Builder
	for i := range 40_000 {
		fmt.Fprintf(&keys, "k%d: 1\n", i)
	}
	_, err := top(keys.String()).parse()
	lines := strings.Split(fmt.Sprint(err), "\n")
	if len(lines) != 11 || !strings.HasPrefix(lines[0], "x:1:1: k0: unknown field") || lines[10] != "x: 39990 more not shown" {
		t.Errorf("got %d lines: %.2000v", len(lines), err)
	}
}
