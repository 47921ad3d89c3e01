// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
)

func TestEditRemovesTheSchemaOfAnotherPayload(t *testing.T) {
	for _, c := range []struct{ name, old, payload, reference, want string }{
		{"same payload", "\x02a", "\x02a", "t@0", "t@0"},
		{"new Avro", "\x02a", "\x02b", "t@0", ""},
		{"JSON for Avro", "\x02a", `{"id":"b"}`, "t@0", ""},
		{"corrected JSON", `{ "id":`, `{"id":"b"}`, "t@0", "t@0"},
		{"new reference", "\x02a", "\x02b", "t@1", "t@1"},
	} {
		headers := func(reference string) core.Headers {
			return core.Headers{{Name: core.SchemaHeader, Value: []byte(reference)}}
		}
		l := dlq.Letter{Message: core.Message{Headers: headers("t@0"), Payload: []byte(c.old)}}
		if err := Edit(&l, nil, headers(c.reference), []byte(c.payload)); err != nil {
			t.Fatal(err)
		}
		if got := l.Message.Headers.Value(core.SchemaHeader); got != c.want {
			t.Errorf("%s: got the reference %q, want %q", c.name, got, c.want)
		}
	}
}

func TestEditToUTF8RemovesTheCharset(t *testing.T) {
	const latin1 = "text/plain; charset=iso-8859-1"
	for _, c := range []struct{ name, payload, contentType, want string }{
		{"UTF-8", "é", latin1, "text/plain"},
		{"Latin-1", "\xe9", latin1, latin1},
		{"same payload", "\xc9\xae", latin1, latin1},
		{"new content type", "é", "text/plain; charset=gbk", "text/plain; charset=gbk"},
	} {
		headers := func(contentType string) core.Headers {
			return core.Headers{{Name: headerContentType, Value: []byte(contentType)}}
		}
		l := dlq.Letter{Message: core.Message{Headers: headers(latin1), Payload: []byte("\xc9\xae")}}
		if err := Edit(&l, nil, headers(c.contentType), []byte(c.payload)); err != nil {
			t.Fatal(err)
		}
		if got := l.Message.Headers.Value(headerContentType); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
