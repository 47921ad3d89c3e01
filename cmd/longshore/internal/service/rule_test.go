// SPDX-License-Identifier: Apache-2.0

package service

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

func TestPausedSubscriptionHandlesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startHandler(t, hosttest.Group(), "paused: true", "x")
		time.Sleep(time.Minute)
		s.wantPublished(t, "out")
	})
}

func TestKeepOrderComesFromTheNearestLevel(t *testing.T) {
	for _, tt := range []struct{ top, endpoint, own, want string }{
		{"retry: local", "", "", "local"},
		{"retry: local", "", "retry_to: {to: e, name: r}", ""},
		{"keep_order: true", "", "", "local keep_order"},
		{"keep_order: true", "keep_order: off", "", ""},
		{"keep_order: true", "", "no_defaults: true", ""},
		{"keep_order: true", "retry: local", "keep_order: false", "local"},
		{"keep_order: false", "", "keep_order: {}", "local keep_order"},
	} {
		f := load(t, fmt.Sprintf("defaults: {%s}\nendpoints: {e: {transport: file, defaults: {%s}}}\n"+
			"subscriptions: [{from: e, name: in, exec: cat, lossy: true, by_key: k, %s}]", tt.top, tt.endpoint, tt.own))
		h, _ := Build(f, Options{Logger: slog.New(slog.DiscardHandler), Host: []host.Option{hosttest.NewBroker().Replace()}})
		tables, err := h.Explain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		text, got := strings.Join(strings.Fields(tables[0].Summary()), " "), ""
		if tables[0].Profiles[0].Route == core.RetryLocal {
			got = "local"
		}
		if strings.Contains(text, "later messages of a key wait") {
			got += " keep_order"
		}
		if got != tt.want {
			t.Errorf("%+v: got %q:\n%s", tt, got, text)
		}
	}
}

// With a single worker, the host warns that the key setting has no effect. The test reads that warning
// to learn which setting was chosen.
func TestKeyComesFromTheNearestLevel(t *testing.T) {
	for _, tt := range []struct{ top, own, want string }{
		{"by_topic: true", "", "by_topic"},
		{"by_topic: true", "by_key: k", "by_key"},
		{"by_topic: true", "by_topic: false", ""},
		{"by_topic: true", "no_defaults: true", ""},
		{"by_key: partition-key", "by_topic: true", "by_topic"},
		{"by_key: k", "by_topic: false", "by_key"},
	} {
		f := load(t, fmt.Sprintf("defaults: {%s}\nendpoints: {e: {transport: file}}\nsubscriptions: [{from: e, name: in, exec: cat, lossy: true, %s}]", tt.top, tt.own))
		h, _ := Build(f, Options{Logger: slog.New(slog.DiscardHandler), Host: []host.Option{hosttest.NewBroker().Replace()}})
		found, err := h.Check(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, fd := range found {
			if before, _, ok := strings.Cut(FormatFinding(f, fd), ": has no effect"); ok {
				got = before[strings.LastIndex(before, " ")+1:]
			}
		}
		if got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
