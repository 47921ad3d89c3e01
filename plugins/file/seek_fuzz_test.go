// SPDX-License-Identifier: Apache-2.0

package file

import (
	"log/slog"
	"testing"

	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
)

// A host can pass arbitrary bytes as a seek position.
func FuzzSeekPosition(f *testing.F) {
	f.Add([]byte("sequence 7"), "k")
	f.Add([]byte("timestamp 1700000000123"), "*")
	f.Add([]byte{}, "k")
	f.Add(appendPosition(nil, &reader.Record{Sequence: 7, At: reader.Place{Created: 1700000000000, Offset: 128}}), "k")
	f.Fuzz(func(t *testing.T, value []byte, name string) {
		start, record, err := startOfSeekTarget(pluginapi.Position{Kind: pluginapi.PositionExact, Value: value}, name)
		switch {
		case err != nil:
		case record != nil:
			again := appendPosition(nil, &reader.Record{Sequence: record.sequence, At: record.at})
			if string(again) != string(value) || start != (reader.Start{Kind: reader.At, At: record.at}) {
				t.Errorf("%x reads as %v, %+v", value, record, start)
			}
		case start.Kind == reader.Sequence && !isExactKey(name):
			t.Errorf("%q: %+v", name, start)
		}
	})
}

// Resume state comes from another process, so it can be arbitrary bytes too.
func FuzzResume(f *testing.F) {
	p := newResumeState(nil, slog.New(slog.DiscardHandler))
	r := &pluginapi.Registration{ID: 3, Name: "k"}
	p.update(r, string(r.Options.JSON()), reader.Place{Created: 1700000000000, Offset: 128}, true)
	f.Add(p.close())
	f.Add([]byte(`{"3":null}`))
	f.Add([]byte(`[]`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, resume []byte) {
		p := newResumeState(resume, slog.New(slog.DiscardHandler))
		r := &pluginapi.Registration{ID: 3, Name: "k"}
		if at, ok := p.lookup(r); ok && !at.Caught && at.start().At != (reader.Place{Created: at.Created, Offset: at.Offset}) {
			t.Errorf("%s: %+v", resume, at)
		}
		p.update(r, "{}", reader.Place{Created: 1, Offset: 128}, false)
		if len(p.close()) == 0 {
			t.Error("close returned no resume state")
		}
	})
}

func TestOriginShowsOffsetAndSequence(t *testing.T) {
	position := appendPosition(nil, &reader.Record{Sequence: 7, At: reader.Place{Created: 1, Offset: 128}})
	if got, want := frame.DescribeOrigin(originFormat, position), "offset 128, sequence 7"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
