// SPDX-License-Identifier: Apache-2.0

//go:build unix

package service

import (
	"compress/gzip"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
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

func TestForwardedContentEncodingDescribesTheOutput(t *testing.T) {
	const plain = `{"id":7}`
	var compressed strings.Builder
	w := gzip.NewWriter(&compressed)
	io.WriteString(w, plain)
	w.Close()
	gzipped := compressed.String()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Encoding", r.URL.Query().Get("encoding"))
		fmt.Fprintf(w, "got %q", r.Header.Values("Content-Encoding"))
	}))
	defer server.Close()
	post := func(query string) string { return fmt.Sprintf("http: {url: %q}", server.URL+query) }
	for _, tt := range []struct{ name, handler, encoding, wantPayload, wantEncoding string }{
		{"decompressed", shellHandler("gzip -dc", ""), "gzip", plain, ""},
		{"unchanged", shellHandler("cat", ""), "gzip", gzipped, "gzip"},
		{"set by the command", shellHandler("echo content-encoding: br >&3; printf x", ""), "gzip", "x", "br"},
		{"worker", workerHandler(`*) reply ',"payload":"x"';;`), "ZSTD", "x", ""},
		{"HTTP", post(""), "gzip", `got ["gzip"]`, ""},
		{"HTTP with a charset too", post(""), "gzip:UTF-8", `got ["gzip"]`, ""},
		{"HTTP with only a charset", post(""), "utf-8", `got []`, "utf-8"},
		{"compressed response", post("?encoding=br"), "gzip", `got ["gzip"]`, "br"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startHandler(t, hosttest.Group(), tt.handler)
			s.broker.Deliver("in", hosttest.Text(gzipped).With("Content-Encoding", tt.encoding))
			out := s.broker.WaitPublished(t, "out", 1)[0]
			if got := out.Headers.Value("content-encoding"); string(out.Payload) != tt.wantPayload || got != tt.wantEncoding {
				t.Errorf("got %q as %q, want %q as %q", out.Payload, got, tt.wantPayload, tt.wantEncoding)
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
