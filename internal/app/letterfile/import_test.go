// SPDX-License-Identifier: Apache-2.0

package letterfile

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"golang.org/x/text/encoding/unicode"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

// recorder keeps the pages that an import adds.
type recorder struct {
	journal.Editor
	pages [][]dlq.Letter
}

func (r *recorder) AddDeadLetters(_ context.Context, page []dlq.Letter) (int, error) {
	r.pages = append(r.pages, page)
	return len(page), nil
}

func sample() dlq.Letter {
	at := time.Date(2020, 1, 2, 3, 4, 5, 6, time.UTC)
	return dlq.Letter{
		ID: "7", MessageID: "m", Endpoint: "in", Subscription: "a@b/c", Time: at, Error: "<late>\u009b\u202e", Carry: []byte{0, 1},
		Message: core.Message{Name: "café", Payload: []byte("old"), Headers: core.Headers{{Name: "k", Value: []byte{0xff, 0}}, {Name: "k"}}},
		Details: dlq.Details{
			Attempts: 2, Replays: 1, ErrorType: "E", Stack: "s\n", Identity: []byte{9}, Unreadable: true, Edited: at.Add(time.Hour),
			Type: "order.placed", Origin: "partition 3, offset 42",
			History:  []dlq.Attempt{{Number: 1, Time: at, Error: "busy", Replay: "3"}},
			Original: &core.Message{Name: "café", Payload: []byte{0xfe}},
		},
	}
}

func export(t testing.TB, l dlq.Letter) string {
	t.Helper()
	var b strings.Builder
	if err := Write(&b, journal.DeadLetter{Letter: l}); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestExportEscapesWhatATerminalWouldActOn(t *testing.T) {
	if got := export(t, sample()); !strings.Contains(got, `"<late>\u009b\u202e"`) {
		t.Errorf("got %q, want the error escaped", got)
	}
}

func TestExportRoundTripsHoweverItWasSaved(t *testing.T) {
	line := export(t, sample())
	var pretty bytes.Buffer
	if err := json.Indent(&pretty, []byte(line), "", "  "); err != nil {
		t.Fatal(err)
	}
	crlf := strings.NewReplacer("\n", "\r\n").Replace
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(crlf(line + line))
	for name, input := range map[string]string{
		"as written":       line + line,
		"no final newline": line + strings.TrimSpace(line),
		"blank lines":      "\n" + line + " \n\n" + line + "\n",
		"joined with BOMs": crlf("\ufeff" + line + "\ufeff" + line),
		"UTF-16":           utf16,
		"indented":         pretty.String() + crlf(pretty.String()),
		"spaces in times":  strings.ReplaceAll(line+line, "02T0", "02 0"),
		"only text":        strings.ReplaceAll(line+line, `,"base64":"b2xk"`, ""),
		"only base64":      strings.NewReplacer(`"text":"old",`, "", `"text":"",`, "").Replace(line + line),
	} {
		t.Run(name, func(t *testing.T) {
			var got recorder
			if added, skipped, err := Import(t.Context(), strings.NewReader(input), &got); added != 2 || skipped != 0 || err != nil {
				t.Fatalf("got %d added, %d skipped, %v", added, skipped, err)
			}
			if diff := cmp.Diff([][]dlq.Letter{{sample(), sample()}}, got.pages, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestBadLineIsNamedAndNothingIsAdded(t *testing.T) {
	line := export(t, sample())
	edit := func(from, to string) string { return strings.Replace(line, from, to, 1) }
	good := strings.Repeat(line, pageLetters+1) + "\n"
	for input, want := range map[string]string{
		edit(`"text":"old"`, `"text":"new"`): `payload: "text" and "base64" differ`,
		edit(`"text":""`, `"text":"new"`):    `header "k": "text" and "base64" differ`,
		edit(`"/g=="`, `"/g"`):               "original: payload: illegal base64",
		edit(`"payload":`, `"body":`):        "payload: the data is missing",
		edit(`"endpoint":"in",`, ""):         `"endpoint" or "subscription" is missing`,
		edit(`"time":"2020`, `"time":"9999`): `"time" is missing or out of range`,
		edit(`006Z`, `006`):                  `invalid time "2020-01-02T03:04`,
		edit(`"message_id":"m`, `"message_id":"m`+strings.Repeat("x", maxIdentifier)): "an ID, a name or a key exceeds 64 KiB",

		edit(`"attempts":2`, `"attempts":"2"`):     `"attempts" cannot be this JSON string`,
		edit(`"name"`, `"damaged":true,"name"`):    "the dead letter was exported damaged",
		edit("café", "caf\xe9"):                    "the text is not UTF-8",
		line[:40] + "\n" + line:                    "invalid JSON",
		"{\n  \"id\": \"1\",\n":                    "invalid JSON",
		"[" + strings.TrimSpace(line) + "]":        "found a JSON array",
		"ID  STORED  SUBSCRIPTION  ATTEMPTS ERROR": "expected a JSON object",
	} {
		var got recorder
		_, _, err := Import(t.Context(), strings.NewReader(good+input), &got)
		if !errors.Is(err, fs.ErrInvalid) || !strings.HasPrefix(err.Error(), "line 253: "+want) || got.pages != nil {
			t.Errorf("got %v and %d pages, want %q and none", err, len(got.pages), want)
		}
	}
}

func TestLongErrorsAreCutToTheLengthsThatAHostStores(t *testing.T) {
	long := strings.Repeat("€", core.MaxStackBytes)
	l := sample()
	l.Error, l.Stack, l.ErrorType, l.Type, l.Origin, l.History = long, long, long, long, long, nil
	for n := range uint64(30) {
		l.History = append(l.History, dlq.Attempt{Number: n + 1, Error: long})
	}
	var into recorder
	if _, _, err := Import(t.Context(), strings.NewReader(export(t, l)), &into); err != nil {
		t.Fatal(err)
	}
	l = into.pages[0][0]
	got := []int{len(l.Error), len(l.Stack), len(l.ErrorType), len(l.Type), len(l.Origin), len(l.History[0].Error)}
	if want := []int{1023, 4095, 255, 255, 255, 1023}; !slices.Equal(got, want) {
		t.Errorf("got the lengths %v, want %v", got, want)
	}
	if h := l.History; len(h) != 10 || h[0].Number != 1 || h[1].Number != 22 {
		t.Errorf("got %d attempts, starting with %d and %d, want the first and the latest nine", len(h), h[0].Number, h[1].Number)
	}
}

func TestFailedReadAddsNothingAndDoesNotBlameALine(t *testing.T) {
	line, got := export(t, sample()), new(recorder)
	_, _, err := Import(t.Context(), io.MultiReader(strings.NewReader(line+line[:40]), iotest.ErrReader(io.ErrClosedPipe)), got)
	if !errors.Is(err, io.ErrClosedPipe) || got.pages != nil {
		t.Errorf("got %v and %d pages", err, len(got.pages))
	}
}

func TestLongLineThatIsNoObjectIsRefusedAtItsStart(t *testing.T) {
	const size, enough = 1 << 20, 64 << 10
	for start, want := range map[string]error{"[": errArray, "id,name": errNotObject, "\x1f\x8b": errNotUTF8, "PK\x03\x04\x00": errNotUTF8} {
		input := strings.NewReader(start + strings.Repeat("é", size))
		_, _, err := Import(t.Context(), input, new(recorder))
		if !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), want.Error()) {
			t.Errorf("%q: got %v, want %v", start, err, want)
		}
		if read := int(input.Size()) - input.Len(); read > enough {
			t.Errorf("%q: read %d bytes, want at most %d", start, read, enough)
		}
	}
}

func TestPagesAreBoundedByCountAndSize(t *testing.T) {
	large, got := sample(), new(recorder)
	large.Message.Payload = make([]byte, pageBytes)
	input := export(t, large) + strings.Repeat(export(t, sample()), pageLetters+1)
	if _, _, err := Import(t.Context(), strings.NewReader(input), got); err != nil {
		t.Fatal(err)
	}
	var sizes []int
	for _, page := range got.pages {
		sizes = append(sizes, len(page))
	}
	if want := []int{1, pageLetters, 1}; !slices.Equal(sizes, want) {
		t.Errorf("got pages of %v, want %v", sizes, want)
	}
}

// FuzzImport checks that any input is either refused as invalid, or yields letters that survive another export.
func FuzzImport(f *testing.F) {
	line := export(f, sample())
	for _, seed := range []string{line, "{\n" + line[1:], "\xff\xfe{\x00", strings.Replace(line, `Z","error":"busy"`, `+24:00","error":"busy"`, 1)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, input string) {
		err := readPages(t.Context(), strings.NewReader(input), func(page []dlq.Letter) error {
			for _, l := range page {
				again, err := parse([]byte(export(t, l)))
				if diff := cmp.Diff(l, again, cmpopts.EquateEmpty()); err != nil || diff != "" {
					t.Errorf("%v (-first +second):\n%s", err, diff)
				}
			}
			return nil
		})
		if err != nil && !errors.Is(err, fs.ErrInvalid) {
			t.Error(err)
		}
	})
}
