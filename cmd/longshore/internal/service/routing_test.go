// SPDX-License-Identifier: Apache-2.0

package service

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// deliver delivers a payload. headers alternates between header names and values.
func (s handlerService) deliver(payload string, headers ...string) {
	m := hosttest.Text(payload)
	for i := 0; i < len(headers); i += 2 {
		m.Headers = append(m.Headers, core.Header{Name: headers[i], Value: []byte(headers[i+1])})
	}
	s.broker.Deliver("in", m)
}

func TestUnknownTypesCanBeIgnored(t *testing.T) {
	s := startHandler(t, hosttest.Group(), "type_header: t, ignore_unknown_types: true, types: {a: {}}", "untyped")
	s.deliver("known", "t", "a")
	s.deliver("unknown", "t", "b")
	s.Wait()
	s.wantPublished(t, "out", "known")
	s.wantPublished(t, "dead", "untyped")
}

func TestHTTPHandlersExchangeEventsInBinaryMode(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got := string(body)
		for _, name := range strings.Fields("Content-Type Ce-Specversion Ce-Id Ce-Source Ce-Type Ce-Note") {
			got += " " + r.Header.Get(name)
		}
		if want := `[1] application/json 1.0 7 /s a %22x%20y%22%0D%0A%25`; got != want {
			t.Errorf("got the request %s, want %s", got, want)
		}
		w.Header().Set("Ce-Type", "%C3%A9")
		io.WriteString(w, "[2]")
	}))
	defer server.Close()
	s := startHandler(t, hosttest.Group(), fmt.Sprintf("cloudevents: true, types: {a: {http: {url: %q}}}", server.URL))
	crowd := strings.Fields(strings.Repeat("name value ", 70))
	s.deliver(`{"specversion":"1.0","id":"7","source":"/s","type":"a","note":"\"x y\"\r\n%","data":[1]}`, crowd...)
	s.Wait()
	s.wantPublished(t, "out", `{"data":[2],"datacontenttype":"application/json","id":"7","note":"\"x y\"\r\n%","source":"/s","specversion":"1.0","type":"é"}`)
}

func TestFindingsAboutRoutingUseTheFilesNames(t *testing.T) {
	const routed = `endpoints: {e: {transport: file}}
subscriptions:
- from: e
  name: in
  type_header: t
  types:
    a: {exec: cat}
`
	for more, want := range map[string]string{
		"    Window.b: {exec: ./absent}":                        `service.yaml:8:22: subscription in of endpoint e: types["Window.b"].exec.command: `,
		"    b: {http: {url: nowhere}}":                         `service.yaml:8:16: subscription in of endpoint e: types["b"].http.url: invalid URL`,
		"    b.*: {exec: cat}":                                  `service.yaml:8:5: subscriptions[0].types["b.*"]: wildcards`,
		"    b): {exec: {command: cat, on_exit: {3: give_up}}}": `discard a message: exit status 65, exit status 70, exit status 3 for "b)", an undecodable message`,
	} {
		f, b := load(t, routed+more+"\n  lossy: true"), hosttest.NewBroker()
		b.Source("in", hosttest.Group())
		h, found := Build(f, Options{Logger: slog.New(slog.DiscardHandler), Host: []host.Option{b.Replace()}})
		tables, err := h.Explain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		lines := f.Warnings()
		for _, fd := range found {
			lines = append(lines, FormatFinding(f, fd))
		}
		for _, table := range RewordTables(tables) {
			lines = append(lines, fmt.Sprint(table.Findings))
		}
		if got := strings.Join(lines, "\n"); !strings.Contains(got, want) {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}

func TestForwardedEventHasTheEndpointsPrefix(t *testing.T) {
	f, b := load(t, `endpoints: {e: {transport: rabbitmq, cloudevents_prefix: ce-}}
subscriptions: [{from: e, name: in, cloudevents: true, forward: {to: e, name: out}}]`), hosttest.NewBroker()
	h, _ := Build(f, Options{Logger: slog.New(slog.DiscardHandler), Host: []host.Option{b.Replace()}})
	hosttest.Start(t, h, b)
	b.Deliver("in", hosttest.Text("7").With("ce_specversion", "1.0").With("ce_source", "/s").With("ce_id", "7").With("ce_type", "a"))
	if got := b.WaitPublished(t, "out", 1)[0]; got.Header("ce-type") != "a" {
		t.Errorf("got the headers %v", got.Headers)
	}
}
