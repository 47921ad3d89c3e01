// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
)

func TestExcerptsAreBoundedAndPrintable(t *testing.T) {
	for data, want := range map[string]excerpt{
		"":                             {"text", "", 0, false},
		"a\tb\ncd":                     {"text", "a\tb\ncd", 6, false},
		"abc😀":                         {"text", "abc", 7, true},
		"\x1b[m":                       {"hex", "1b5b6d", 3, false},
		"\x80\x80\x80\x80\x80\x80\x80": {"hex", "808080808080", 7, true},
	} {
		equal(t, newExcerpt([]byte(data), 6), want)
	}
}

func TestHeadersAreRedactedAndBounded(t *testing.T) {
	for name, want := range map[string]string{"Authorization": "", "X-API-Key": "", "db_password": "", "partition-key": "v"} {
		equal(t, newHeader(core.Header{Name: name, Value: []byte("v")}).Value.Data, want)
	}
	c := newContent(core.Message{Headers: slices.Repeat(core.Headers{{Name: "a"}}, 103)})
	equal(t, []int{len(c.Headers), c.OmittedHeaders}, []int{100, 3})
}

func TestFrameIsShownBesideTheWholePayload(t *testing.T) {
	equal(t, preview(core.Message{Payload: []byte("\x00\x00\x00\x00\x07{}")}), content{
		Payload: excerpt{"hex", "00000000077b7d", 7, false},
		Frame:   &frame{SchemaID: 7, Format: "text", Body: excerpt{"text", "{}", 2, false}},
	})
}
