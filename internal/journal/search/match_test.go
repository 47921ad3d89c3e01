// SPDX-License-Identifier: Apache-2.0

package search

import (
	"compress/gzip"
	"compress/zlib"
	"encoding/base64"
	"io"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func letterOf(m core.Message) *stored.Message {
	return stored.FromLetter(&journal.DeadLetter{Letter: dlq.Letter{Message: m}})
}

func matchIn(by Matcher, m core.Message) Hit { return In(letterOf(m), by) }

func compressed[W io.WriteCloser](compress func(io.Writer) W, text string) string {
	var b strings.Builder
	w := compress(&b)
	io.WriteString(w, text)
	w.Close()
	return b.String()
}

func TestTextIsFoundInOtherSpellings(t *testing.T) {
	long := base64.StdEncoding.EncodeToString([]byte(strings.Repeat("x", 52) + "Alice Smith???"))
	for _, c := range []struct {
		text, payload string
		want          bool
	}{
		{"Alice Smith", "name=Alice+Smith", true},
		{"a+b c@d", "to=a%2Bb+c%40d", true},
		{"Alice Smith", "Alice&nbsp;Smith", true},
		{"Alice Smith", "Subject: =?utf-8?Q?Alice_Smith?=", true},
		{"Alice Smith", "body\r\nx\r\n" + long[:76] + "\r\n" + long[76:], true},
		{"Alice Smith", `{"file":"` + long[:76] + `\n` + long[76:] + `"}`, true},
		{"Alice Smith", "file: |\n  " + long[:76] + "\n  " + long[76:], true},
		{"Alice Smith", "https://example.com/un-subscribe/" + strings.ReplaceAll(long, "/", "_") + "/now", true},
		{"c-17", "https://example.com/u/Yy0xNw/now", true},
		{"Müller", "M=FCller", true},
		{"Müller", "?name=M%FCller", true},
		{"Strauß", "STRAUSS", true},
		{"STRAUSS", "Strauß", true},
		{"Zoe\u0308", "ZOË", true},
		{"Zoë", "Zoe\u0308", true},
		{"istanbul", "İSTANBUL", true},
		{"Zoe", "Zoë", false},
		{"A1234", "total=411234", false},
		{"c-1 ", "c-17", false},
	} {
		if got := matchIn(ByText(c.text), core.Message{Payload: []byte(c.payload)}); (got.Field != "") != c.want {
			t.Errorf("%q in %q: got %+v, want a match: %t", c.text, c.payload, got, c.want)
		}
	}
}

func TestFindIgnoresTheSpacingOfJSON(t *testing.T) {
	for _, c := range []struct {
		text, payload string
		want          bool
	}{
		{`"id": 101`, `{"id":101}`, true},
		{`"id":101`, "{\n\t\"id\": 101\n}", true},
		{`to": "Smith, Zoë",   "n": [ 1, 2`, `{"to":"Smith, Zoë","n":[1,2]}`, true},
		{`"id": 101`, `{"id":102}`, false},
		{"an na", "anna", false},
	} {
		m := core.Message{Payload: []byte(c.payload)}
		if _, got := (&Query{Text: c.text}).matcher()(letterOf(m)); got != c.want {
			t.Errorf("%q in %q: got a match: %t, want %t", c.text, c.payload, got, c.want)
		}
		if got := matchIn(ByText(c.text), m); got.Field != "" {
			t.Errorf("%q in %q: erase would delete it: %+v", c.text, c.payload, got)
		}
	}
}

func TestTextIsFoundInTheShortestBase64ThatCanHoldIt(t *testing.T) {
	const text = "al?ce>>@example.com" // its standard and URL-safe base64 encodings differ
	for n := 1; n <= len(text); n++ {
		for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			run := encoding.EncodeToString([]byte(text[:n]))
			for _, payload := range []string{run, `{"to":"` + run + `"}`, "to " + run[:1] + "\r\n " + run[1:]} {
				if matchIn(ByText(text[:n]), core.Message{Payload: []byte(payload)}).Field == "" {
					t.Errorf("%q was not found in %q", text[:n], payload)
				}
			}
		}
	}
}

func TestMessageIsFoundByItsHashedOrGivenID(t *testing.T) {
	for _, headers := range []core.Headers{nil, {{Name: core.IDHeader, Value: []byte("order-7")}}} {
		var e journal.Entry
		e.Copy.Message = core.Message{Headers: headers, Payload: []byte("{}")}
		m, id := stored.FromEntry(&e), e.Copy.Message.ID()
		if !hasID(m, id) || hasID(m, id[1:]) || hasID(m, id[1:]+"x") {
			t.Errorf("the message with the ID %q is not found by exactly that ID", id)
		}
	}
}

func TestFindNeverMatchesAHiddenPart(t *testing.T) {
	secret := core.Headers{{Name: "Authorization", Value: []byte("hunter2")}}
	m := letterOf(core.Message{Headers: append(secret, core.Header{Name: core.EncodedHeader, Value: []byte(secret.Encode())})})
	m.Contents[0].Opaque = [][]byte{[]byte("hunter2")}
	if hit, found := new(Anything("hunter2")).matcher()(m); found {
		t.Errorf("got a match in the %s", hit.Field)
	}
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
		{"HTML", "<b>J&uuml;rg&amp;Co&#64;example.com</b>", "", found},
		{"quoted-printable", "a=b J=C3=BCrg&Co@exa=\r\nmple.com", "", found},
		{"gzip in base64", `{"file":"` + encode(compressed(gzip.NewWriter, strings.Repeat(text, 99))) + `"}`, "", binary},
		{"zlib in base64", `{"file":"` + encode(compressed(zlib.NewWriter, strings.Repeat(text, 99))) + `"}`, "", binary},
		{"a random token", `{"token":"eJwq3Zr8Kp1mXv7TnB4sLd9YhG2fWc6A"}`, "", absent},
		{"Latin-1", "J\xfcrg&Co@example.com", "text/plain; charset=iso-8859-1", found},
		{"Latin-1 from Spring", "J\xfcrg&Co@example.com", `"text/plain;charset=iso-8859-1"`, found},
		{"UTF-8 labelled as Latin-1", text, "text/plain; charset=iso-8859-1", found},
		{"UTF-16", utf16, "", found},
		{"protobuf", "\x0a\x14" + text + "\x10\xff\x01", "", found},
		{"another person", `{"to":"bob@example.com\u12"}\`, "", absent},
		{"JSON from a schema registry", "\x00\x00\x00\x00\x07{}", "", absent},
		{"no payload", "", "", absent},
		{"gzip", "\x1f\x8b\x08\x00", "", binary},
		{"a CloudEvent with gzip", `{"data_base64":"` + encode("\x1f\x8b\x08\x00") + `"}`, "", binary},
		{"undeclared Latin-1", "J\xfcrg&Co@example.com", "", found},
		{"Latin-1 under Java's name", "J\xfcrg&Co@example.com", "text/plain; charset=ISO8859_1", found},
		{"UTF-16 with U+FFFD", "\xff\xfe\xfd\xffJ\x00\xfc\x00" + strings.Join(strings.Split("rg&Co@example.com", ""), "\x00") + "\x00", "", found},
		{"other text in undeclared Latin-1", "K\xf6ln", "", binary},
		{"other UTF-8 under an unknown label", "Łódź", "text/plain; charset=utf8mb4", absent},
		{"an unknown charset", "\x83\x65", "text/plain; charset=ibm500", binary},
	} {
		m := matchIn(ByText(text), core.Message{Payload: []byte(c.payload), Headers: core.Headers{{Name: "content-type", Value: []byte(c.contentType)}}})
		got := absent
		if m.Field != "" {
			got = found
		} else if m.Binary {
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
		query       Matcher
		name, value string
		want        Hit
	}{
		{ByText("alice"), "to", "Malice", Hit{Field: "header", Excerpt: "malice"}},
		{ByText("alice"), "authorization", "alice:secret", Hit{Field: "header"}},
		{ByText("alice-17"), core.EncodedHeader, encoded, Hit{Field: "header"}},
		{ByKey("alice-17"), core.EncodedHeader, encoded, Hit{Field: "key"}},
	} {
		if got := matchIn(c.query, core.Message{Headers: core.Headers{{Name: c.name, Value: []byte(c.value)}}}); got != c.want {
			t.Errorf("%+v in %s: got %+v, want %+v", c.query, c.name, got, c.want)
		}
	}
}

func FuzzTextIsFoundInAnyPayload(f *testing.F) {
	f.Add([]byte(`\ud83d\ude00 \u12 %4 QUJDREVGR0hJSktM \`))
	f.Fuzz(func(t *testing.T, data []byte) {
		q := ByText("alice")
		matchIn(q, core.Message{Payload: data})
		if got := matchIn(q, core.Message{Payload: append([]byte("to Alice "), data...)}); got.Field != "payload" {
			t.Errorf("got %+v, want a match in the payload", got)
		}
	})
}
