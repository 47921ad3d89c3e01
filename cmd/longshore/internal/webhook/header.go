// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// headerPrefix keeps message headers apart from the request's own.
const headerPrefix = "Longshore-Header-"

// Common servers refuse more than 100 headers or 8 KiB with a 4xx status, which
// would dead-letter the message.
const (
	maxHeaders     = 64
	maxHeaderBytes = 6 << 10
	maxTracestate  = 512 // what W3C Trace Context asks to propagate
)

// headers returns a request's headers. The configured ones take precedence.
func headers(configured http.Header, m core.Message, attempt uint64) http.Header {
	h := http.Header{
		"Longshore-Name":    {escape(m.Name)},
		"Longshore-Attempt": {strconv.FormatUint(attempt, 10)},
	}
	if configured["Content-Type"] == nil {
		h["Content-Type"] = []string{contentType(m.Payload)}
	}
	count, size := 0, 0
	for _, mh := range m.Headers {
		name, value := headerPrefix+url.QueryEscape(mh.Name), escape(string(mh.Value))
		if n := size + len(name) + len(value); count < maxHeaders && n <= maxHeaderBytes {
			h.Add(name, value)
			count, size = count+1, n
		}
	}
	if omitted := len(m.Headers) - count; omitted > 0 {
		h.Set("Longshore-Headers-Left-Out", strconv.Itoa(omitted))
	}
	if parent, ok := m.Headers.Get("traceparent"); ok && validTraceparent(string(parent)) {
		h.Set("Traceparent", string(parent))
		state, _ := m.Headers.Get("tracestate")
		if len(state) > 0 && len(state) <= maxTracestate && !bytes.ContainsFunc(state, unprintable) {
			h.Set("Tracestate", string(state))
		}
	}
	maps.Copy(h, configured)
	return h
}

// contentType labels JSON, because web frameworks parse a body only with that label.
func contentType(payload []byte) string {
	if p := bytes.TrimSpace(payload); len(p) > 0 && (p[0] == '{' || p[0] == '[') && json.Valid(payload) {
		return "application/json"
	}
	return "application/octet-stream"
}

func unprintable(r rune) bool { return r < ' ' || r > '~' }

// escape percent-encodes "%" and the bytes that a header value would not preserve.
func escape(s string) string {
	var out []byte
	done := 0
	for i := range len(s) {
		if c := s[i]; unprintable(rune(c)) || c == '%' || c == ' ' && (i == 0 || i == len(s)-1) {
			out, done = fmt.Appendf(out, "%s%%%02X", s[done:i], c), i+1
		}
	}
	return string(out) + s[done:]
}

var traceparent = regexp.MustCompile(`^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]{2}(-[!-~]{0,200})?$`)

func validTraceparent(s string) bool {
	m := traceparent.FindStringSubmatch(s)
	if m == nil {
		return false
	}
	version, trace, span, extra := m[1], m[2], m[3], m[4]
	return version != "ff" && (version != "00" || extra == "") && strings.Trim(trace, "0") != "" && strings.Trim(span, "0") != ""
}
