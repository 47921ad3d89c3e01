// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

func inUTF16(order binary.ByteOrder, text string) string {
	b, _ := binary.Append(nil, order, utf16.Encode([]rune(text)))
	return string(b)
}

func TestWindowsTextReadsLikeAnyOther(t *testing.T) {
	const first, second = `{"id":1}`, "café 😀 \u010a" // the last character's UTF-16 encoding contains the byte \n
	const windows = "\ufeff" + first + "\r\n" + second + "\r\n"
	for name, in := range map[string]string{
		"UTF-8":              windows,
		"concatenated files": "\ufeff" + first + "\n\ufeff" + second,
		"UTF-16LE":           inUTF16(binary.LittleEndian, windows),
		"UTF-16BE":           inUTF16(binary.BigEndian, windows),
	} {
		for _, plain := range []bool{false, true} {
			b := open(t, settings.Settings{PlainInput: plain})
			s := b.subscribe("k")
			b.feed(in)
			ds, _ := b.receiveToEOF(s)
			if len(ds) != 2 || string(ds[0].Message.Payload) != first || string(ds[1].Message.Payload) != second {
				t.Errorf("%s, plain_input %v: got %q", name, plain, servicetest.Texts(ds))
			}
		}
	}
}

func TestOnlyTheLineWithInvalidUTF16IsUndecodable(t *testing.T) {
	const halfAPair = "\xd8\x3d"
	b := open(t, settings.Settings{PlainInput: true})
	s := b.subscribe("k")
	b.feed(inUTF16(binary.BigEndian, "\ufeffa") + halfAPair + inUTF16(binary.BigEndian, "\nb\n"))
	ds, _ := b.receiveToEOF(s)
	if len(ds) != 2 || ds[0].Undecodable == nil || ds[1].Undecodable != nil {
		t.Fatalf("got %+v, want two lines, of which the first is undecodable", ds)
	}
	if got := ds[0].Undecodable.Message; !strings.Contains(got, "line 1: it is not valid UTF-16") {
		t.Errorf("got %q, want the line and the cause", got)
	}
}

func TestBinaryInputKeepsBytes(t *testing.T) {
	b := open(t, settings.Settings{PlainInput: true, BinaryInput: true})
	s := b.subscribe("k")
	b.feed("\xff\xfea\r\n\ufeffb\n")
	ds, _ := b.receiveToEOF(s)
	if diff := cmp.Diff([]string{"k \xff\xfea\r", "k \ufeffb"}, servicetest.Texts(ds)); diff != "" {
		t.Error(diff)
	}
}

func TestOtherEncodingsAreRefusedByName(t *testing.T) {
	for in, want := range map[string]string{
		"\xff\xfe\x00\x00a\x00\x00\x00":         "UTF-32",
		inUTF16(binary.LittleEndian, "hello\n"): "UTF-16",
		inUTF16(binary.BigEndian, "hello\n"):    "UTF-16",
	} {
		b := open(t, settings.Settings{})
		s := b.subscribe("k")
		b.feed(in)
		if ds, _, _, err := b.all(s); len(ds) > 0 || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %d deliveries and %v, want an error about %s", in, len(ds), err, want)
		}
	}
}

func TestCRLineEndingsWarn(t *testing.T) {
	b := open(t, settings.Settings{})
	s := b.subscribe("k")
	b.feed("a\rb\r")
	b.receiveToEOF(s)
	b.warnedOnce("CR line endings")
}

func TestBufferedLinesAreCountedAtShutdown(t *testing.T) {
	text := strings.Repeat("1\n", 999) + "partial" // small enough for one atomic write
	for _, in := range []string{text, inUTF16(binary.LittleEndian, "\ufeff"+text)} {
		b := open(t, settings.Settings{PlainInput: true})
		s := b.subscribe("k")
		b.write(in)
		batch, err := s.Receive(b.ctx, pluginapi.Room{Messages: 10, Bytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		b.end()
		want := 1000 - len(batch.Deliveries)
		b.warnedOnce(fmt.Sprintf("lines=1000 lost=%d\n", want))
		if got := b.lost.Total(); int(got) != want {
			t.Errorf("reported %d lost messages, want %d", got, want)
		}
	}
}

func (b *fixture) warnedOnce(text string) {
	b.t.Helper()
	n := 0
	for line := range strings.Lines(b.log.String()) {
		if strings.Contains(line, "level=WARN") && strings.Contains(line, text) {
			n++
		}
	}
	if n != 1 {
		b.t.Errorf("got %d warnings with %q, want 1:\n%s", n, text, b.log.String())
	}
}
