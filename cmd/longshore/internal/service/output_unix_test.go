// SPDX-License-Identifier: Apache-2.0

//go:build unix

package service

import (
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

func TestOnlyEmptyOutputForATombstoneIsATombstone(t *testing.T) {
	const splitWorker = `read -r line; echo "${line%%,*},\"payload\":\"\"}"`
	tombstone := []string{"null:"}
	for _, tt := range []struct {
		name, handler string
		want          []string
	}{
		{"command without output", shellHandler("cat", ""), tombstone},
		{"command with output", shellHandler("printf a", ""), []string{"a"}},
		{"command with a newline", shellHandler("echo", ""), []string{"\n"}},
		{"command that drops", shellHandler("exit 3", "on_exit: {3: drop}"), nil},
		{"trim_newline with a newline", shellHandler("echo", "trim_newline: true"), tombstone},
		{"trim_newline with a line", shellHandler("echo a", "trim_newline: true"), []string{"a"}},
		{"split_lines without output", shellHandler("cat", "split_lines: true"), tombstone},
		{"split_lines with empty lines", shellHandler("echo; echo", "split_lines: true"), tombstone},
		{"split_lines with lines", shellHandler("echo a; echo; echo b", "split_lines: true"), []string{"a", "b"}},
		{"worker with an empty payload", workerHandler(`*) reply ',"payload":""';;`), tombstone},
		{"worker with split_lines", shellHandler(splitWorker, "persistent: true, split_lines: true"), tombstone},
		{"worker with a payload", workerHandler(`*) reply ',"payload":"a"';;`), []string{"a"}},
		{"worker that echoes the header", workerHandler(`*) reply ',"payload":"a","headers":{"null-value":"true"}';;`), []string{"a"}},
		{"worker without a payload", workerHandler(`*) reply;;`), nil},
		{"worker that drops", workerHandler(`*) reply ',"outcome":"drop"';;`), nil},
		{"HTTP 200 without a body", httpHandler(t, http.StatusOK, ""), tombstone},
		{"HTTP 200 with a body", httpHandler(t, http.StatusOK, "a"), []string{"a"}},
		{"HTTP 204", httpHandler(t, http.StatusNoContent, ""), nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := forwarded(t, tt.handler, hosttest.Text("").With(core.NullHeader, "true"))
			if diff := cmp.Diff(got, tt.want); diff != "" {
				t.Errorf("forwarded (-got +want):\n%s", diff)
			}
		})
	}
}

func TestSilentCommandForwardsNothing(t *testing.T) {
	const setHeader = `echo 'null-value: true' >>"$LONGSHORE_OUTPUT_HEADERS"`
	for _, tt := range []struct {
		name, handler, input string
		want                 []string
	}{
		{"no output", shellHandler("true", ""), "x", nil},
		{"no output to trim", shellHandler("true", "trim_newline: true"), "x", nil},
		{"trimmed newline", shellHandler("echo", "trim_newline: true"), "x", []string{""}},
		{"only a header", shellHandler(setHeader, ""), "x", []string{"null:"}},
		{"empty input", shellHandler("cat", ""), "", []string{""}},
		{"worker with an empty payload", workerHandler(`*) reply ',"payload":""';;`), "x", []string{""}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := forwarded(t, tt.handler, hosttest.Text(tt.input))
			if diff := cmp.Diff(got, tt.want); diff != "" {
				t.Errorf("forwarded (-got +want):\n%s", diff)
			}
		})
	}
}

func TestSilentCommandRepliesWithAnEmptyMessage(t *testing.T) {
	f := load(t, "endpoints: {e: {transport: mqtt}}\n"+
		"subscriptions: [{from: e, name: in, reply: true, dead_letter: {to: e, name: dead}, exec: [sh, -c, exit]}]")
	b := hosttest.NewBroker(hosttest.WaitLimit(time.Minute))
	h, _ := Build(f, Options{Logger: slog.New(slog.DiscardHandler), Host: []host.Option{b.Replace()}})
	s := handlerService{hosttest.Start(t, h, b), b, h}
	s.deliver("ping", "reply-to", "mine")
	s.Wait()
	s.wantPublished(t, "mine", "")
}
