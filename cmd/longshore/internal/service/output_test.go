// SPDX-License-Identifier: Apache-2.0

package service

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/hosttest"
)

// forwarded passes one message to a handler, and returns the forwarded payloads. A payload has the
// prefix "null:" if its message has [core.NullHeader].
func forwarded(t *testing.T, handler string, in hosttest.Message) []string {
	t.Helper()
	s := startHandler(t, hosttest.Group(), handler)
	s.broker.Deliver("in", in)
	s.Wait()
	s.wantPublished(t, "dead")
	var payloads []string
	for _, m := range s.broker.Published("out") {
		payload := string(m.Payload)
		if m.Headers.Has(core.NullHeader) {
			payload = "null:" + payload
		}
		payloads = append(payloads, payload)
	}
	return payloads
}

func httpHandler(t *testing.T, status int, body string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	return fmt.Sprintf("http: {url: %q}", server.URL)
}

func TestEmptyResponseToAValueForwardsNothing(t *testing.T) {
	for _, payload := range []string{"x", ""} {
		if got := forwarded(t, httpHandler(t, http.StatusOK, ""), hosttest.Text(payload)); got != nil {
			t.Errorf("%q: got %q, want nothing", payload, got)
		}
	}
}
