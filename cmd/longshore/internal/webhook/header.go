// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/cmd/longshore/internal/tracecontext"
	"github.com/longshore-go/longshore/core"
)

const (
	// headerPrefix keeps message headers apart from those of a request or response.
	headerPrefix = "Longshore-Header-"
	// queryHeader carries a second copy, as a query string, of the message headers
	// whose names contain characters such as "_". Some servers drop such headers.
	// Sending the copy with "-" in place of "_" would not work, because other servers
	// merge the two.
	queryHeader = "Longshore-Headers"
	typeHeader  = "Longshore-Type"
)

// Common servers refuse more than 100 headers or 8 KiB with a 4xx status, which
// would dead-letter the message.
const (
	maxHeaders     = 64
	maxHeaderBytes = 6 << 10
	maxTotalBytes  = 7 << 10 // this limit includes typeHeader, the trace context and queryHeader
)

// requestHeaders returns a request's headers. The configured ones take precedence.
func requestHeaders(configured http.Header, in Input) http.Header {
	h := http.Header{
		"Longshore-Name":       {escape(in.Name)},
		"Longshore-Message-Id": {escape(in.MessageID)},
		"Longshore-Attempt":    {strconv.FormatUint(in.Attempt, 10)},
	}
	if configured["Content-Type"] == nil {
		h["Content-Type"] = []string{requestContentType(in.Message)}
	}
	count, size := 0, 0
	add := func(name, value string) bool {
		n := size + len(name) + len(value)
		if count == maxHeaders || n > maxHeaderBytes {
			return false
		}
		h.Add(name, value)
		count, size = count+1, n
		return true
	}
	if c := Compressions(in.Headers.Value(EncodingHeader)); c != "" && len(in.Payload) > 0 && len(c) <= maxContentType {
		h.Set("Content-Encoding", c)
	}
	attributes, others := splitAttributes(in)
	for _, a := range attributes { // add these first, so that they fit within the header limits
		h.Del(a.Name)
		add(a.Name, escapeAttribute(string(a.Value)))
	}
	var query []string
	for _, mh := range others {
		name := url.QueryEscape(mh.Name)
		if add(headerPrefix+name, escape(string(mh.Value))) && strings.ContainsAny(name, "_.~+%") {
			query = append(query, url.QueryEscape(strings.ToLower(mh.Name))+"="+url.QueryEscape(string(mh.Value)))
		}
	}
	if omitted := len(in.Headers) - count; omitted > 0 {
		h.Set("Longshore-Headers-Left-Out", strconv.Itoa(omitted))
	}
	fits := func(n int) bool {
		ok := size+n <= maxTotalBytes
		if ok {
			size += n
		}
		return ok
	}
	if t := escape(in.Type); t != "" && fits(len(typeHeader)+len(t)) {
		h.Set(typeHeader, t)
	}
	for _, t := range in.Trace {
		if fits(len(t.Name) + len(t.Value)) {
			h.Set(t.Name, string(t.Value))
		}
	}
	query = slices.DeleteFunc(query, func(pair string) bool { return !fits(len(pair) + 1) })
	if len(query) > 0 {
		h.Set(queryHeader, strings.Join(query, "&"))
	}
	maps.Copy(h, configured)
	return h
}

// responseHeaders returns the message headers that a response sets, with lower-case names.
func responseHeaders(h http.Header, body []byte) (hs core.Headers) {
	values, _ := url.ParseQuery(strings.Join(h[queryHeader], "&")) // on error, ParseQuery still returns the valid pairs
	named := map[string][]string{}
	for name, vs := range values {
		named[strings.ToLower(name)] = vs
	}
	for name, vs := range h {
		if name, ok := strings.CutPrefix(name, headerPrefix); ok {
			decoded := make([]string, len(vs))
			for i, v := range vs {
				decoded[i] = unescape(url.PathUnescape, v)
			}
			named[strings.ToLower(unescape(url.QueryUnescape, name))] = decoded
		}
	}
	if t := responseContentType(h.Get("Content-Type"), body); t != "" && named[contentType] == nil {
		named[contentType] = []string{t}
	}
	// If net/http has decompressed the body, it has removed the header too.
	if c := Compressions(strings.Join(h.Values("Content-Encoding"), ",")); c != "" && len(body) > 0 && named[EncodingHeader] == nil {
		named[EncodingHeader] = []string{c}
	}
	for _, t := range tracecontext.From(h.Get) {
		named[t.Name] = []string{string(t.Value)}
	}
	delete(named, "")
	for _, name := range slices.Sorted(maps.Keys(named)) {
		for _, v := range named[name] {
			hs = append(hs, core.Header{Name: name, Value: []byte(v)})
		}
	}
	return hs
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

// unescape decodes s. It returns s unchanged if it is not validly encoded, as in "50%".
func unescape(decode func(string) (string, error), s string) string {
	if decoded, err := decode(s); err == nil {
		return decoded
	}
	return s
}
