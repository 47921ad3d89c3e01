// SPDX-License-Identifier: Apache-2.0

//go:build unix

package config

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.yaml.in/yaml/v3"
)

func TestSpellingsEqualThePlainForm(t *testing.T) {
	inDirectoryWithSecrets(t)
	schema := compiled(t)
	for typed, plain := range map[fragment]fragment{
		sub("max_elapsed: 1d12h"):                             sub("max_elapsed: 36h"),
		sub("window: {bytes: 10MB}"):                          sub("window: {bytes: 10000000}"),
		sub("paused: yes"):                                    sub("paused: true"),
		sub("max_attempts: 07"):                               sub("max_attempts: 7"),
		sub("max_attempts: 09"):                               sub("max_attempts: 9"),
		sub("max_attempts: 0x10"):                             sub("max_attempts: 16"),
		sub(`max_attempts: "3"`):                              sub("max_attempts: 3"),
		sub("max_attempts: ${env:N}"):                         sub("max_attempts: 10"),
		sub("max_elapsed: ${env:N}s"):                         sub("max_elapsed: 10s"),
		sub("paused: ${env:NONE:-on}"):                        sub("paused: true"),
		sub(`rate_limit: {per_second: "${env:N:-5}"}`):        sub("rate_limit: {per_second: 10}"),
		sub("forward: {to: in, name: 1.10}"):                  sub(`forward: {to: in, name: "1.10"}`),
		sub("exec: {command: [sleep, 1, 010, true]}"):         sub(`exec: {command: [sleep, "1", "010", "true"]}`),
		sub("exec: [~/x, ~/y]"):                               sub("exec: {command: [/home/me/x, ~/y]}"),
		sub("exec: {command: python3 ~/x '~/y'}"):             sub("exec: {command: [python3, /home/me/x, ~/y]}"),
		sub(`exec: printf  "%s\n\"" 'a|b'c d\ e ''`):          sub(`exec: {command: [printf, '%s\n"', a|bc, d e, ""]}`),
		sub("exec: |\n      a \\\n       b"):                  sub("exec: {command: [a, b]}"),
		sub("exec: sh -c 'echo ${X}'\n---"):                   sub("exec: {command: [sh, -c, 'echo ${X}']}"),
		top("journal: {path: ~/x}"):                           top("journal: {path: /home/me/x}"),
		setting("tls_ca: ~/x"):                                setting("tls_ca: /home/me/x"),
		setting("url: ${env:EMPTY:-mqtt://a:1}${env:NONE:-}"): setting("url: mqtt://a:1"),

		{top: "secrets: {p: pass}", settings: "password: ${secret:p}"}:                                setting(`password: " hush "`),
		{top: "secrets: {p: url}", settings: "admin_url: ${secret:p}"}:                                setting("admin_url: http://a/b"),
		{top: "secrets: {p: url}", sub: "http: {url: '${secret:p}'} # no exec"}:                       sub("http: {url: 'http://a/b'} # no exec"),
		{top: "secrets: {p: utf16}", settings: "password: ${secret:p}"}:                               setting("password: h"),
		{top: "x-a: &a {p: 1, q: 1, r: 1}\nx-b: &b {<<: *a, p: 2}", settings: "{<<: [*b, *a], r: 3}"}: setting("{p: 2, q: 1, r: 3}"),
		{top: "x-a: &a {workers: 2, name: other}", sub: "<<: *a"}:                                     sub("workers: 2"),
	} {
		want, err := plain.parse()
		if err != nil {
			t.Fatal(err)
		}
		got, err := typed.parse()
		if err != nil {
			t.Errorf("%v: %v", typed, err)
			continue
		}
		got.Secrets = nil
		if d := cmp.Diff(want, got, cmpopts.IgnoreUnexported(File{})); d != "" || len(got.Warnings()) > 0 {
			t.Errorf("%v: warnings %q (-want +got):\n%s", typed, got.Warnings(), d)
		}
		var v any
		if err = yaml.Unmarshal(typed.text(), &v); err == nil {
			err = schema.Validate(asJSON(v))
		}
		if err != nil {
			t.Errorf("%v does not fit the schema: %v", typed, err)
		}
	}
}

func TestSuspiciousValuesAreKeptWithAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("~", 0o700); err != nil {
		t.Fatal(err)
	}
	for typed, want := range map[fragment]struct{ value, warning string }{
		sub(`exec: {command: [echo, "${env:N}"]}`): {"[echo ${env:N}]", `[sh, -c, 'PROGRAM "$N"']`},
		sub(`exec: {command: [echo, $HOME]}`):      {"[echo $HOME]", `"$HOME"`},
		sub(`by_key: ${env:N}`):                    {"${env:N}", "not expanded"},
		sub(`forward: {to: in, name: "b/{name}"}`): {"Name:b/{name} ", "name_template"},
		setting("keep: 010"):                       {"keep:8", "octal"},
		setting("password: !env PASS"):             {"password:PASS", "YAML tag"},
		setting("path: ~/x"):                       {"path:~/x", "${env:HOME}"},
	} {
		f, err := typed.parse()
		if err != nil {
			t.Fatal(err)
		}
		s := f.Subscriptions[0]
		values := fmt.Sprintf("%v %v %+v %v", s.Exec.Command, s.ByKey, s.Forward, f.Endpoints["in"].Settings)
		if w := f.Warnings(); !strings.Contains(values, want.value) || len(w) != 1 || !strings.Contains(w[0], want.warning) {
			t.Errorf("%v: got %s with warnings %q, want %+v", typed, values, w, want)
		}
	}
}
