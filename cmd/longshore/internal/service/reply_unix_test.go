// SPDX-License-Identifier: Apache-2.0

//go:build unix

package service

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// Each handler echoes the request's payload with the header "note", and fails if the payload is "bad".
func TestEveryKindOfHandlerReplies(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Longshore-Header-Note", "n")
		w.Header()["Content-Type"] = nil
		if string(body) == "bad" {
			w.WriteHeader(http.StatusBadRequest)
		}
		w.Write(body)
	}))
	defer server.Close()
	const (
		command = `echo 'note: n' >>"$LONGSHORE_OUTPUT_HEADERS"; in=$(cat); echo "$in"; test "$in" != bad`
		worker  = `while read -r line; do echo "$line" | sed -e 's/\("id":"[^"]*"\).*"payload"/\1,"headers":{"note":"n","gone":null},"payload"/' ` +
			`-e 's/,"payload":""//' -e 's/"payload":"bad"/"error":"bad"/' -e 's/"message_id":"[^"]*",//'; done`
	)
	for name, handler := range map[string]string{
		"command": fmt.Sprintf("exec: {command: [sh, -c, %q], trim_newline: true}", command),
		"worker":  fmt.Sprintf("exec: {command: [sh, -c, %q], persistent: true}", worker),
		"HTTP":    fmt.Sprintf("http: {url: %q}", server.URL),
	} {
		t.Run(name, func(t *testing.T) {
			f := load(t, "endpoints: {e: {transport: mqtt}}\n"+
				"subscriptions: [{from: e, name: in, reply: true, dead_letter: {to: e, name: dead}, "+handler+"}]")
			b, resources := hosttest.NewBroker(hosttest.WaitLimit(time.Minute)), &Resources{}
			t.Cleanup(resources.Close)
			h, found := Build(f, Options{
				Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), Host: []host.Option{b.Replace()}, Environ: os.Environ(), Resources: resources,
			})
			if len(found) > 0 {
				t.Fatal(found)
			}
			s := handlerService{hosttest.Start(t, h, b), b, h}
			s.deliver("ping", "reply-to", "mine", "correlation-id", "c-1", "tenant", "acme")
			s.deliver("", "reply-to", "mine")
			s.deliver("bad", "reply-to", "mine")
			s.deliver("needs no reply")
			s.Wait()

			var got []string
			for _, m := range b.Published("mine") {
				text := fmt.Sprintf("%q", m.Payload)
				for _, header := range m.Headers {
					text += fmt.Sprintf(" %s=%s", header.Name, header.Value)
				}
				got = append(got, text)
			}
			if diff := cmp.Diff(got, []string{`"ping" note=n correlation-id=c-1`, `"" note=n`}); diff != "" {
				t.Errorf("replies (-got +want):\n%s", diff)
			}
			s.wantPublished(t, "dead", "bad")
		})
	}
}
