// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bytes"
	"strings"
	"testing"
)

const aReply = `{"payload":{"id":"b"},"id":"a"}`

func TestReplyIsFoundAfterOtherOutput(t *testing.T) {
	for _, before := range []string{"", " ", "\ufeff", ".", ". . ", "done", "loading...", "50% ", "step 1\r", "{", "{x}", `{"level":"info"}`} {
		if _, got, advice := findReply("a", []byte(before+aReply+"\r\n")); string(got) != aReply {
			t.Errorf("after %q: got %q, %s", before, got, advice)
		}
	}
}

func TestLogsThatMentionTheIDAreNotReplies(t *testing.T) {
	for line, want := range map[string]string{
		`{"id":"b"}`:                        "",
		`{"id":["a"]}`:                      "",
		`working on "a"`:                    "",
		`.{"id":"a","attempt":1}`:           "",
		`{"level":"info","job":{"id":"a"}}`: "",
		`processing {"id":"a"}`:             "looks like a log message",
		`INFO - {"id":"a"}`:                 "looks like a log message",
		`[4711] {"id":"a"}`:                 "looks like a log message",
		`INFO|{"id":"a"}`:                   "looks like a log message",
		`processing... {"id":"a"}`:          "looks like a log message",
		`[INFO] {"id":"a"}`:                 "looks like a log message",
		`10:00:01 {"id":"a"}`:               "looks like a log message",
		`job={"id":"a"}`:                    "looks like a log message",
		`start({"id":"a"})`:                 "looks like a log message",
		`{"jobs":[{"id":"a"}`:               "not valid JSON",
		`{"jobs":[{"id":"a"}],"x":NaN}`:     "not valid JSON",
		`{"id":"a","payload":NaN}`:          "invalid character 'N'",
		strings.Repeat("{", 1<<20) + aReply: "not valid JSON",
	} {
		if _, got, advice := findReply("a", []byte(line+"\n")); got != nil || !strings.Contains(advice, want) || want == "" && advice != "" {
			t.Errorf("%.40s: got %q with advice %q, want no reply and %q", line, got, advice, want)
		}
	}
}

func FuzzFindReply(f *testing.F) {
	f.Add([]byte("." + aReply))
	f.Add([]byte(`{x}{"id":"a","headers":{"a":null},"delay":"1s"}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		if _, text, _ := findReply("a", line); text != nil {
			if !bytes.Contains(line, text) || text[0] != '{' {
				t.Errorf("got %q, want a JSON object from the line", text)
			}
			decodeReply(text)
		}
	})
}
