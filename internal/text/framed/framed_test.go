// SPDX-License-Identifier: Apache-2.0

package framed

import (
	"fmt"
	"strings"
	"testing"
)

const frame = "\x00\x00\x00\x01\x02"

var samples = map[string]string{
	frame + `{"name":"Zoë"}`:          `258 text {"name":"Zoë"}`,
	frame + `{"cut`:                   `258 text {"cut`,
	frame + "\x00\x0a\x03A-1\x10\x2a": `258 protobuf 1:"A-1" 2:42`,
	frame + "\x04\x02\x00\x08\x07":    `258 protobuf 1:7`, // the message indexes select a nested protobuf type
	frame + "\x06A-1\x08Zoë\xff\x1b":  `258 binary .A-1.Zoë..`,
	frame[:4]:                         "",
	"\x00\x00\x00\x00\x00{}":          "",
	"\x00\xff\x00\x00\x01{}":          "",
	`{"id":1}`:                        "",
}

func TestBodiesAreReadableWithoutARegistry(t *testing.T) {
	for data, want := range samples {
		var got string
		if p, ok := Parse([]byte(data)); ok {
			format, text := p.Readable()
			got = fmt.Sprintf("%d %s %s", p.SchemaID, format, text)
		}
		if strings.ReplaceAll(got, "  ", " ") != want { // prototext varies its spaces
			t.Errorf("%q: got %q, want %q", data, got, want)
		}
	}
}

func FuzzReadable(f *testing.F) {
	for data := range samples {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p, _ := Parse(data)
		if _, text := p.Readable(); !isText(text) {
			t.Errorf("got %q, want text", text)
		}
	})
}
