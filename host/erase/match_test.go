// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"encoding/base64"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func matchIn(q Query, m core.Message) match {
	return find(newMatcher(q), stored.FromLetter(&journal.DeadLetter{Letter: dlq.Letter{Message: m}}))
}

func TestTextIsFoundInItsEncodingsOrThePayloadIsReported(t *testing.T) {
	const text, found, absent, binary = "Jürg&Co@example.com", "found", "absent", "binary"
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	var utf16 string
	for _, r := range `"` + text + `"` {
		utf16 += string([]byte{byte(r), 0})
	}
	for _, c := range []struct{ name, payload, contentType, want string }{
		{"upper case", "JÜRG&CO@EXAMPLE.COM", "", found},
		{"Go's JSON", `"Jürg\u0026Co@example.com"`, "", found},
		{"Python's JSON", `"J\u00fcrg&Co@example.com"`, "", found},
		{"JSON in JSON", `"\"J\\u00FCrg&Co@example.com\""`, "", found},
		{"a form", "100%&to=J%C3%BCrg%26Co%40example.com", "", found},
		{"a CloudEvent", `{"data_base64":"` + encode(`{"to":"j\u00fcrg&co@example.com"}`) + `"}`, "", found},
		{"Latin-1", "J\xfcrg&Co@example.com", "text/plain; charset=iso-8859-1", found},
		{"UTF-16", utf16, "", found},
		{"protobuf", "\x0a\x14" + text + "\x10\xff\x01", "", found},
		{"another person", `{"to":"bob@example.com\u12"}\`, "", absent},
		{"JSON from a schema registry", "\x00\x00\x00\x00\x07{}", "", absent},
		{"no payload", "", "", absent},
		{"gzip", "\x1f\x8b\x08\x00", "", binary},
		{"a CloudEvent with gzip", `{"data_base64":"` + encode("\x1f\x8b\x08\x00") + `"}`, "", binary},
		{"undeclared Latin-1", "J\xfcrg&Co@example.com", "", binary},
		{"Shift JIS", "\x83\x65", "text/plain; charset=shift_jis", binary},
	} {
		m := matchIn(Query{Text: text}, core.Message{Payload: []byte(c.payload), Headers: core.Headers{{Name: "content-type", Value: []byte(c.contentType)}}})
		got := absent
		if m.field != "" {
			got = found
		} else if m.binary {
			got = binary
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestHeadersMatchWithoutRevealingCredentials(t *testing.T) {
	encoded := core.Headers{{Name: "partition-key", Value: []byte("alice-17")}}.Encode()
	for _, c := range []struct {
		query       Query
		name, value string
		want        match
	}{
		{Query{Text: "alice"}, "to", "Malice", match{field: "header", excerpt: "malice"}},
		{Query{Text: "alice"}, "authorization", "alice:secret", match{field: "header"}},
		{Query{Text: "alice-17"}, core.EncodedHeader, encoded, match{field: "header"}},
		{Query{Key: "alice-17"}, core.EncodedHeader, encoded, match{field: "key"}},
	} {
		if got := matchIn(c.query, core.Message{Headers: core.Headers{{Name: c.name, Value: []byte(c.value)}}}); got != c.want {
			t.Errorf("%+v in %s: got %+v, want %+v", c.query, c.name, got, c.want)
		}
	}
}

func FuzzTextIsFoundInAnyPayload(f *testing.F) {
	f.Add([]byte(`\ud83d\ude00 \u12 %4 QUJDREVGR0hJSktM \`))
	f.Fuzz(func(t *testing.T, data []byte) {
		q := Query{Text: "alice"}
		matchIn(q, core.Message{Payload: data})
		if got := matchIn(q, core.Message{Payload: append([]byte("to Alice "), data...)}); got.field != "payload" {
			t.Errorf("got %+v, want a match in the payload", got)
		}
	})
}
