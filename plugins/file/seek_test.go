// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/format/formattest"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// numbered returns records 1 to n of the keys "k" and "other", interleaved.
func numbered(n int) (records []string) {
	for i := range n {
		records = append(records, fmt.Sprintf("k %d", i+1), fmt.Sprintf("other %d", i+1))
	}
	return records
}

// recordTime returns the timestamp of record i of the key "k", in a file of records from the function numbered.
func recordTime(i int) time.Time { return time.UnixMilli(formattest.CreatedAt + int64(2*i)) }

// With a real host, each start option begins at exactly the right record, and the stream-sequence header
// has that record's number.
func TestStartPositionsThroughAHost(t *testing.T) {
	const n = 20
	for _, tt := range []struct {
		name  string
		start settings.Start
		first int // the number of the first record delivered; n+1 if no existing record is delivered
		fails bool
	}{
		{"beginning", settings.Beginning(), 1, false},
		{"end", settings.End(), n + 1, false},
		{"sequence 0", settings.Sequence(0), 1, false},
		{"sequence 1", settings.Sequence(1), 1, false},
		{"sequence 7", settings.Sequence(7), 7, false},
		{"sequence 21", settings.Sequence(21), n + 1, false},
		{"sequence 22", settings.Sequence(22), 0, true},
		{"sequence 99", settings.Sequence(99), 0, true},
		{"timestamp of 7", settings.After(recordTime(7)), 8, false},
		{"before the file", settings.After(time.UnixMilli(1)), 1, false},
		{"after the last record", settings.After(recordTime(n + 1)), n + 1, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newService(t, settings.Settings{Path: fileWith(t, numbered(n)...)})
			s.publishes("k")
			sub := s.read("k", settings.Subscription{Start: tt.start})
			sequences := make(chan string, 2*n)
			s.Handle(sub, func(m *host.Message[[]byte]) error {
				v, _ := m.Headers().Get("stream-sequence")
				sequences <- string(v)
				return nil
			})
			if tt.fails {
				s.Launch()
				err := s.Wait()
				if err == nil || !strings.Contains(err.Error(), "subscription k") || !strings.Contains(err.Error(), tt.start.String()) {
					t.Errorf("ended with %v", err)
				}
				return
			}
			s.Start()
			s.put("k", fmt.Sprint(n+1))
			var want []string
			for i := tt.first; i <= n+1; i++ {
				want = append(want, fmt.Sprintf("k 1 %d", i))
			}
			servicetest.Expect(t, "runs", s.AwaitRuns(len(want)), want...)
			for i := tt.first; i <= n+1; i++ {
				if got := <-sequences; got != fmt.Sprint(i) {
					t.Errorf("record %d has the header %s", i, got)
				}
			}
			s.stop()
		})
	}
}

func TestReplayStartPositions(t *testing.T) {
	path := fileWith(t, numbered(5)...)
	for name, tt := range map[string]struct {
		start settings.Start
		first int
	}{
		"default":   {settings.Start{}, 1},
		"sequence":  {settings.Sequence(4), 4},
		"timestamp": {settings.After(recordTime(2)), 3},
		"end":       {settings.End(), 6},
	} {
		t.Run(name, func(t *testing.T) {
			b := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
			s := b.subscribe("k", settings.Subscription{Replay: true, Start: tt.start})
			defer closeSub(t, s)
			ds, _ := b.receiveToEnd(s)
			var want []string
			for i := tt.first; i <= 5; i++ {
				want = append(want, fmt.Sprintf("k %d stream-sequence=%d", i, i))
			}
			servicetest.Expect(t, "deliveries", servicetest.Texts(ds), want...)
		})
	}
}

func closeSub(t testing.TB, s pluginapi.Subscription) {
	t.Helper()
	if err := s.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func seekTo(t *testing.T, s pluginapi.Subscription, to pluginapi.Position) error {
	t.Helper()
	return s.(pluginapi.Seeker).Seek(t.Context(), to)
}

// A replay that has caught up can still seek, and then catches up again.
func TestSeekOfReplay(t *testing.T) {
	b := open(t, settings.Settings{Path: fileWith(t, numbered(6)...)}, pluginapi.Usage{})
	s := b.subscribe("k", settings.Subscription{Replay: true})
	defer closeSub(t, s)
	all, _ := b.receiveToEnd(s)
	b.expectNothing(s)
	for _, tt := range []struct {
		name string
		to   pluginapi.Position
		want []pluginapi.Delivery
	}{
		{"beginning", pluginapi.Position{Kind: pluginapi.PositionBeginning}, all},
		{"end", pluginapi.Position{Kind: pluginapi.PositionEnd}, nil},
		{"time", pluginapi.Position{Kind: pluginapi.PositionTime, Time: recordTime(4)}, all[4:]},
		{"a delivery", pluginapi.Position{Kind: pluginapi.PositionExact, Value: all[2].Position}, all[2:]},
		{"a sequence", pluginapi.Position{Kind: pluginapi.PositionExact, Value: []byte("sequence 6")}, all[5:]},
	} {
		if err := seekTo(t, s, tt.to); err != nil {
			t.Errorf("%s: %v", tt.name, err)
			continue
		}
		got, _ := b.receiveToEnd(s)
		if diff := cmp.Diff(servicetest.Texts(tt.want), servicetest.Texts(got)); diff != "" {
			t.Errorf("%s: %s", tt.name, diff)
		}
		for i := range got {
			if string(got[i].Position) != string(tt.want[i].Position) || !got[i].PublishedAt.Equal(tt.want[i].PublishedAt) {
				t.Errorf("%s: delivery %d has a different position or time", tt.name, i)
			}
		}
	}
}

// A seek to an invalid position is refused, and a live subscription continues where it was.
func TestSeekRefused(t *testing.T) {
	path := fileWith(t, numbered(6)...)
	b := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
	s := b.subscribe("k", settings.Subscription{Start: settings.Beginning()})
	defer closeSub(t, s)
	ds, _ := b.take(s, 2)
	other := b.subscribe("*", settings.Subscription{Start: settings.Beginning()})
	defer closeSub(t, other)
	foreign, _ := b.take(other, 2)
	for name, value := range map[string]string{
		"nothing":             "",
		"no position":         "no position of this transport",
		"a sequence in words": "sequence seven",
		"another key's":       string(foreign[1].Position),
		"no record there":     string(ds[0].Position[:len(ds[0].Position)-1]) + "\x05",
		"too short":           string(ds[0].Position[1:]),
	} {
		err := seekTo(t, s, pluginapi.Position{Kind: pluginapi.PositionExact, Value: []byte(value)})
		if f := asFault(err); f == nil || f.Code != core.FaultInvalid {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := seekTo(t, other, pluginapi.Position{Kind: pluginapi.PositionExact, Value: []byte("sequence 2")}); err == nil {
		t.Error("a pattern subscription accepted a seek by sequence")
	}
	ds, _ = b.take(s, 4)
	if got := string(ds[3].Message.Payload); got != "6" {
		t.Errorf("the last payload is %s", got)
	}
}

// A seek beyond the end is refused. It ends a live subscription, but not a replay.
func TestSeekBeyondTheEnd(t *testing.T) {
	for name, o := range map[string]settings.Subscription{"live": {}, "replay": {Replay: true}} {
		t.Run(name, func(t *testing.T) {
			b := open(t, settings.Settings{Path: fileWith(t, "k 1", "k 2")}, pluginapi.Usage{})
			s := b.subscribe("k", o)
			defer closeSub(t, s)
			err := s.(pluginapi.Seeker).Seek(b.ctx, pluginapi.Position{Kind: pluginapi.PositionExact, Value: []byte("sequence 9")})
			f, ok := errors.AsType[*core.Fault](err)
			if !ok || f.Code != core.FaultInvalid || !strings.Contains(f.Error(), "sequence 9") {
				t.Fatalf("Seek returned %v", err)
			}
			if o.Replay {
				ds, _ := b.receiveToEnd(s)
				servicetest.Expect(t, "deliveries", servicetest.Texts(ds), "k 1 stream-sequence=1", "k 2 stream-sequence=2")
				return
			}
			_, err = s.Receive(b.ctx, servicetest.AmpleRoom)
			if again, ok := errors.AsType[*core.Fault](err); !ok || again.Message != f.Message {
				t.Errorf("received with %v", err)
			}
		})
	}
}
