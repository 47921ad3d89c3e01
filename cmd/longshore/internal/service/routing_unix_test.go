// SPDX-License-Identifier: Apache-2.0

//go:build unix

package service

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/hosttest"
)

func TestEachTypeReachesItsHandler(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "server "+r.Header.Get("Longshore-Type"))
	}))
	defer server.Close()
	s := startHandler(t, hosttest.Group(), `type_field: meta.type, types: {
  $(a): &command {exec: [sh, -c, 'printf "command %s" "$LONGSHORE_TYPE"']}, 1: *command, true: *command, null: *command,
  é: {http: {url: "`+server.URL+`"}},
  w: {exec: {persistent: true, command: [sh, -c, 'while read -r l; do echo "$l" | sed "s/,.attempt.*/}/; s/name.*type/payload/"; done']}},
  kept: {}}`)
	typed := func(name string) string { return `{"meta":{"type":` + name + `}}` }
	for _, name := range []string{`"$(a)"`, `1`, `true`, `"é"`, `"w"`, `"kept"`, `"unknown"`} {
		s.deliver(typed(name))
	}
	s.deliver("", core.NullHeader, "true")
	s.Wait()
	s.wantPublished(t, "out", "command $(a)", "command 1", "command null", "command true", "server %C3%A9", "w", typed(`"kept"`))
	s.wantPublished(t, "dead", typed(`"unknown"`))
}

func TestEachTypeHasItsOwnOutcomes(t *testing.T) {
	s := startHandler(t, hosttest.Group(), fmt.Sprintf(`max_attempts: 2, type_header: t, types: {
  a: {http: {url: %q}}, b: {http: {url: %[1]q, on_status: {409: ack}}}, c: {http: {url: %[1]q, on_status: {409: retry}}},
  d: {exec: {command: [sh, -c, exit 65], on_exit: {65: drop}}}, e: {exec: [sh, -c, exit 65]}}`, statusServer(t, "")))
	for _, name := range strings.Fields("a b c d e") {
		s.deliver("409", "t", name)
	}
	s.Wait()
	s.wantPublished(t, "out", "409@2")
	dead := ""
	for _, m := range s.broker.Published("dead") {
		dead += m.Headers.Value("t")
	}
	if dead != "ae" {
		t.Errorf("got dead letters of the types %q, want a and e", dead)
	}
}

func TestCommandsGetAnEventsDataAndAttributes(t *testing.T) {
	s := startHandler(t, hosttest.Group(), `cloudevents: true, exec: [sh, -c, 'printf "%s," "$LONGSHORE_TYPE" "$LONGSHORE_HEADER_CE_ID"; cat']`, "no event")
	for _, name := range []string{"a", "zero\x00", strings.Repeat("a", 200_000)} {
		s.deliver("data", "ce_specversion", "1.0", "ce_source", "/s", "ce_id", "7", "ce_type", name)
	}
	s.Wait()
	s.wantPublished(t, "out", ",7,data", ",7,data", "a,7,data")
	s.wantPublished(t, "dead", "no event")
}

func TestFirstListedTypeReachesItsHandler(t *testing.T) {
	s := startHandler(t, hosttest.Group(), `type_field: messageType, ignore_unknown_types: true, types: {
  "urn:message:Shop:Sale": {exec: [sh, -c, 'printf %s "$LONGSHORE_TYPE"']}}`,
		`{"messageType":["urn:message:Shop:CashSale","urn:message:Shop:Sale"]}`, `{"messageType":["urn:message:Shop:Refund"]}`)
	s.Wait()
	s.wantPublished(t, "out", "urn:message:Shop:Sale")
	s.wantPublished(t, "dead")
}

func TestCommandGetsTheTraceOfAnEventsAttribute(t *testing.T) {
	const parent = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"
	s := startHandler(t, hosttest.Group(), `cloudevents: true, exec: [sh, -c, 'printf %s "$TRACEPARENT"']`)
	s.deliver("7", "ce_specversion", "1.0", "ce_source", "/s", "ce_id", "7", "ce_type", "a", "ce_traceparent", parent)
	s.Wait()
	s.wantPublished(t, "out", parent)
}
