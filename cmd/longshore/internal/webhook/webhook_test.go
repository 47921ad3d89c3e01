// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
)

func client(t *testing.T, handler http.HandlerFunc) *Client {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	c, err := New(Config{
		URL: "http://user:secret@" + server.Listener.Addr().String() + "/secret?secret", Timeout: time.Minute, Body: true,
		Headers: map[string]string{"x-key": "k", "host": "billing"}, Success: func(code int) bool { return code == http.StatusOK },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func withHeaders(pairs ...string) core.Message {
	m := core.Message{Name: "orders/é", Payload: []byte(`{"id":1}`)}
	for pair := range slices.Chunk(pairs, 2) {
		m.Headers = append(m.Headers, core.Header{Name: pair[0], Value: []byte(pair[1])})
	}
	return m
}

func TestMessageHeadersCannotSetOrSplitRequestHeaders(t *testing.T) {
	want := http.Header{
		"Accept-Encoding": {"gzip"}, "Authorization": {"Basic dXNlcjpzZWNyZXQ="}, "Content-Length": {"8"},
		"Content-Type": {"application/json"}, "User-Agent": {"longshore"}, "X-Key": {"k"},
		"Longshore-Name": {"orders/%C3%A9"}, "Longshore-Attempt": {"2"}, "Longshore-Headers-Left-Out": {"1"},
		"Longshore-Header-Host": {"a", "%20b c%25"}, "Longshore-Header-X-Key": {"x%0D%0AEvil: 1"}, "Longshore-Header-A%0ab%3a": {""},
	}
	c := client(t, func(w http.ResponseWriter, r *http.Request) {
		if diff := cmp.Diff(want, r.Header); diff != "" || r.Host != "billing" || r.Method != http.MethodPost {
			t.Errorf("%s to %s (-want +got):\n%s", r.Method, r.Host, diff)
		}
		io.Copy(w, r.Body)
	})
	m := withHeaders("host", "a", "Host", " b c%", "large", strings.Repeat("x", 8<<10), "x-key", "x\r\nEvil: 1", "a\nb:", "")
	if body, err := c.Post(t.Context(), m, 2); err != nil || string(body) != `{"id":1}` {
		t.Errorf("got %q, %v", body, err)
	}
}

func TestOnlyValidTraceContextIsPassedOn(t *testing.T) {
	trace, span := strings.Repeat("a", 32), strings.Repeat("b", 16)
	ids := "-" + trace + "-" + span + "-01"
	for parent, valid := range map[string]bool{
		"00" + ids: true, "01" + ids + "-more": true,
		"00" + ids + "-more": false, "ff" + ids: false, "00" + ids + "\n": false, "00" + strings.ToUpper(ids): false,
		"00" + strings.ReplaceAll(ids, "a", "0"): false, "00" + strings.ReplaceAll(ids, "b", "0"): false,
	} {
		h, want := headers(nil, withHeaders("traceparent", parent, "tracestate", "a=1"), 1), ""
		if valid {
			want = parent + "a=1"
		}
		if got := h.Get("Traceparent") + h.Get("Tracestate"); got != want {
			t.Errorf("%q: got %q, want %q", parent, got, want)
		}
	}
}

func TestConnectionsSurviveErrorResponses(t *testing.T) {
	c := client(t, func(w http.ResponseWriter, r *http.Request) { http.Error(w, r.RemoteAddr, http.StatusBadGateway) })
	seen := map[string]bool{}
	for range 20 { // net/http may drop a connection on a busy machine
		_, err := c.Post(t.Context(), withHeaders(), 1)
		if !errors.Is(err, Status("5xx")) {
			t.Fatal(err)
		}
		seen[err.Error()] = true
	}
	if len(seen) == 20 {
		t.Error("every request used a new connection")
	}
}

func TestFailuresNameTheCauseButNoSecret(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"connection failed":          func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"unexpected EOF":             func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "9") },
		"redirects are not followed": http.RedirectHandler("/secret", http.StatusTemporaryRedirect).ServeHTTP,
		`HTTP 400: \x1b[2J`:          func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "\x1b[2J", http.StatusBadRequest) },
		"timed out": func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		},
	} {
		c := client(t, handler)
		if want == "timed out" {
			c.config.Timeout = 10 * time.Millisecond
		}
		if _, err := c.Post(t.Context(), withHeaders(), 1); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	for _, url := range []string{"localhost:8080/secret", "ftp://localhost/secret", "http:///secret", "http://localhost:secret"} {
		if _, err := New(Config{URL: url}); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", url, err)
		}
	}
}

func TestResponseOverThePayloadLimitIsAnError(t *testing.T) {
	const limit = 64 << 20
	response := make([]byte, limit+1)
	c := client(t, func(w http.ResponseWriter, r *http.Request) {
		extra, _ := io.Copy(io.Discard, r.Body)
		w.Write(response[:limit+extra])
	})
	if body, err := c.Post(t.Context(), core.Message{}, 1); err != nil || len(body) != limit {
		t.Errorf("at the limit: got %d bytes, %v", len(body), err)
	}
	body, err := c.Post(t.Context(), core.Message{Payload: []byte("x")}, 1)
	if body != nil || err == nil || !strings.Contains(err.Error(), "limit of 67108864 bytes") {
		t.Errorf("one byte more: got %d bytes, %v", len(body), err)
	}
}

func TestRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"": 0, "soon": 0, "-1": 0, "NaN": 0, "120": 2 * time.Minute, "0.5": time.Second / 2, "99999999999999999999": 24 * time.Hour,
		"Mon, 01 Jan 2024 12:00:30 GMT": 30 * time.Second, "Mon, 01 Jan 2024 11:00:00 GMT": 0,
	} {
		if got := retryAfter(http.Header{"Retry-After": {value}, "Date": {"Mon, 01 Jan 2024 12:00:00 GMT"}}); got != want {
			t.Errorf("%q: got %v, want %v", value, got, want)
		}
	}
}
