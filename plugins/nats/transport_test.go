// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

func TestBadSettingsNameTheirField(t *testing.T) {
	for raw, want := range map[string]string{
		`{"url":"nats://u:p@a:4222, tls://b"}`:                                 "",
		`{"url":"a:4222,b"}`:                                                   "",
		`{"url":"nats://a,"}`:                                                  "url",
		`{"url":"http://a"}`:                                                   "url",
		`{"url":"nats://u:hunter2%@a"}`:                                        "url",
		`{"url":"nats://u:1,hunter2@a"}`:                                       "url",
		`{"url":"nats://u:hunter2"}`:                                           "url",
		`{"url":"a","token":"t","nkey_file":"f"}`:                              "nkey_file",
		`{"url":"a","nkey_file":"SUhunter2` + strings.Repeat("A", 49) + `"}`:   "nkey_file",
		`{"url":"a","domain":"hub","inbox_prefix":"_INBOX.a."}`:                "",
		`{"url":"a","domain":"hub","api_prefix":"JS"}`:                         "api_prefix",
		`{"url":"a","domain":"$JS.hub.API"}`:                                   "domain",
		`{"url":"a","api_prefix":"JS.>"}`:                                      "api_prefix",
		`{"url":"a","inbox_prefix":"a b"}`:                                     "inbox_prefix",
		`{"url":"nats://u:hunter2@a","token":"t"}`:                             "token",
		`{"url":"nats://a","token":"t","token_file":"f"}`:                      "token_file",
		`{"url":"nats://a","username":"u","credentials_file":"f"}`:             "credentials_file",
		`{"url":"nats://a","password":"hunter2"}`:                              "username",
		`{"url":"nats://a","username":"u","password":"p","password_file":"f"}`: "password_file",
		`{"url":"nats://a","tls_key":"f"}`:                                     "tls_cert",
	} {
		_, err := New().Configure(pluginapi.Settings{Options: pluginapi.NewOptions([]byte(raw))})
		var got string
		if f, ok := errors.AsType[*core.Fault](err); ok {
			got = f.Diagnostics[0].Path
		}
		if got != want || strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("%s: got %v, want an error for %q without the password", raw, err, want)
		}
	}
}

func TestURLIsNormalizedForTheClient(t *testing.T) {
	for list, want := range map[settings.URL]string{
		"a:4222, b":               "nats://a:4222,nats://b",
		"[::1]:4222":              "nats://[::1]:4222",
		"u:p@a,TLS://token@b/":    "nats://u:p@a,tls://token@b/",
		"nats://u:1/p?q#r@s t@a":  "nats://u:1%2Fp%3Fq%23r%40s%20t@a",
		"nats://u:p%2Cq%2Fr%25@a": "nats://u:p%2Cq%2Fr%25@a",
	} {
		servers, err := parseServers(list)
		if got := servers.forClient(); got != want || err != nil {
			t.Errorf("%s: got %s, %v, want %s", string(list), got, err, want)
		}
	}
}

func FuzzParseServers(f *testing.F) {
	f.Add("a:4222, tls://u:p/%2C@b")
	f.Fuzz(func(t *testing.T, list string) {
		servers, err := parseServers(settings.URL(list))
		if err != nil {
			return
		}
		// The client must be able to parse every URL, because its own error would quote the password.
		for text := range strings.SplitSeq(servers.forClient(), ",") {
			if _, err := url.Parse(text); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestOnlyTemporaryAPIErrorsAreTransient(t *testing.T) {
	for _, c := range []struct {
		status      int
		code        jetstream.ErrorCode
		description string
		want        bool
	}{
		{500, 10118, "stream is offline", true},
		{500, 10119, "consumer is offline", true},
		{500, 10194, "stream is offline: unsupported", true},
		{503, 10008, "JetStream system temporarily unavailable", true},
		{429, 10167, "too many requests", true},
		{400, 10005, "no suitable peers for placement, peer offline", true},
		{400, 10124, "stream move already in progress", true},
		{400, 10202, "cluster member change is in progress", true},
		{400, 10225, "consumer's stream identity does not match", true},
		{400, 10226, "stream reconfiguration already in progress", true},
		{500, 10012, "consumer closed", true},
		{500, 10012, "deliver policy can not be updated", false},
		{500, 10074, "replicas > 1 not supported in non-clustered mode", false},
		{400, 10026, "maximum consumers limit reached", false},
	} {
		f := classifyAnswer("ask", &jetstream.APIError{Code: c.status, ErrorCode: c.code, Description: c.description})
		if f.Transient != c.want {
			t.Errorf("%s: got transient %v, want %v", c.description, f.Transient, c.want)
		}
	}
}

func TestOutageDoesNotReduceTheReplicasOfANewStream(t *testing.T) {
	for _, err := range []error{
		context.DeadlineExceeded,
		&jetstream.APIError{Code: 503, ErrorCode: codeNoLeader},
		&jetstream.APIError{Code: 400, ErrorCode: codeNoPeers, Description: "no suitable peers for placement, peer offline"},
	} {
		if oneReplicaMayFit(err) {
			t.Errorf("%v would create a stream with one replica", err)
		}
	}
}

func inspect(t *testing.T, u pluginapi.Usage) pluginapi.Inspection {
	t.Helper()
	e, err := New().Configure(pluginapi.Settings{Options: pluginapi.NewOptions([]byte(`{"url":"nats://a"}`))})
	if err != nil {
		t.Fatal(err)
	}
	return e.Inspect(u)
}

func TestBadSubscriptionsNameTheirOption(t *testing.T) {
	for _, c := range []struct{ name, options, want string }{
		{"orders.*.>", `{"group":"g","start":"2026-01-31T12:00:00Z"}`, ""},
		{"orders", `{"temporary":true}`, ""},
		{"orders", `{}`, "group"},
		{"orders", `{"group":"a.b"}`, "group"},
		{"orders", `{"group":"g","temporary":true}`, "group"},
		{"orders", `{"group":"g","stream":"a b"}`, "stream"},
		{"orders", `{"group":"g","start":"yesterday"}`, "start"},
		{"orders.>.paid", `{"group":"g"}`, "name"},
		{"orders.", `{"group":"g"}`, "name"},
		{"orders\r\nPUB", `{"group":"g"}`, "name"},
	} {
		r := pluginapi.Registration{Name: c.name, Options: pluginapi.NewOptions([]byte(c.options))}
		var got string
		for _, f := range inspect(t, pluginapi.Usage{Registrations: []pluginapi.Registration{r}}).Registrations[0].Findings {
			if !f.Risk {
				got += f.Option
			}
		}
		if got != c.want {
			t.Errorf("%q %s: got a finding for %q, want %q", c.name, c.options, got, c.want)
		}
	}
}

func TestBadDestinationsAreRefused(t *testing.T) {
	for _, name := range []string{"orders.*", ">", "$JS.API.STREAM.DELETE.orders", "a b", "\xff", strings.Repeat("a", maxSubject+1)} {
		if checkDestination(new(settings.Settings), name, new(core.Publishing)) == nil {
			t.Errorf("%.40q was accepted", name)
		}
	}
}

func TestCovers(t *testing.T) {
	for pair, want := range map[string]bool{
		"a a": true, "a b": false, "a a.b": false, "a.b a": false, "a* ab": false,
		"a.* a.b": true, "a.* a.*": true, "a.* a.b.c": false, "a.* a.>": false, "a.b a.*": false,
		"a.> a.b.c": true, "a.> a.>": true, "a.> a": false, "> a": true,
	} {
		pattern, subject, _ := strings.Cut(pair, " ")
		if got := covers(pattern, subject); got != want {
			t.Errorf("covers(%q, %q) = %v, want %v", pattern, subject, got, want)
		}
	}
}

func TestOverlaps(t *testing.T) {
	for pair, want := range map[string]bool{
		"a a": true, "a b": false, "a a.b": false, "a.* *.b": true, "a.* a.b.c": false, "a.> a": false, "*.b.> a.*.c": true, "> a": true,
	} {
		a, b, _ := strings.Cut(pair, " ")
		if overlaps(a, b) != want || overlaps(b, a) != want {
			t.Errorf("%q and %q: want %v in both orders", a, b, want)
		}
	}
}

func FuzzSubject(f *testing.F) {
	for _, seed := range []string{"orders.*", "a/b.>", "..", "a" + strings.Repeat("é", 200)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, subject string) {
		if checkSubject(subject) == nil && (!covers(subject, subject) || !isName(hashedName(subject)) || !isName(streamName(firstToken(subject)))) {
			t.Errorf("%q does not match itself, or has no valid stream name", subject)
		}
	})
}

func FuzzParseDenial(f *testing.F) {
	f.Add(`a to "b`)
	f.Fuzz(func(t *testing.T, subject string) {
		parseDenial(fmt.Errorf("%w: %s", nats.ErrPermissionViolation, subject))
		got, ok := parseDenial(fmt.Errorf("%w: Permissions Violation for Publish to %s", nats.ErrPermissionViolation, strconv.Quote(subject)))
		if want := (denial{subject: subject, publish: true}); !ok || got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
