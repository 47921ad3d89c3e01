// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// resumeRecorder collects the resume states that a connection saves.
type resumeRecorder struct {
	mu    sync.Mutex
	last  []byte
	count int
}

func (k *resumeRecorder) keep(resume []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last, k.count = resume, k.count+1
}

// state returns the last saved state and the number of saves.
func (k *resumeRecorder) state() ([]byte, int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.last, k.count
}

// A restarted plugin process resumes at the saved position, regardless of the start option.
func TestResume(t *testing.T) {
	for name, o := range map[string]settings.Subscription{
		"live":      {},
		"beginning": {Start: settings.Beginning()},
		"sequence":  {Start: settings.Sequence(1)},
		"replay":    {Replay: true},
	} {
		t.Run(name, func(t *testing.T) {
			path := newPath(t)
			w := open(t, settings.Settings{Path: path}, writerUsage("k"))
			if name != "live" {
				w.put("k", "1", "2", "3")
			}
			b := open(t, settings.Settings{Path: path}, readerUsage("k"))
			var k resumeRecorder
			b.conn.(pluginapi.Resumer).ReportResume(k.keep)
			s := b.subscribe("k", o)
			if name == "live" {
				w.put("k", "1", "2", "3")
			}
			b.take(s, 2)
			closeSub(t, s)
			state := b.end()
			w.put("k", "4")
			next, err := resume(t, settings.Settings{Path: path}, readerUsage("k"), state)
			if err != nil {
				t.Fatal(err)
			}
			s = next.subscribe("k", o)
			defer closeSub(t, s)
			ds, _ := next.take(s, 2)
			servicetest.Expect(t, "deliveries", servicetest.Texts(ds), "k 3 stream-sequence=3", "k 4 stream-sequence=4")
		})
	}
}

func TestResumedReplayStaysCaughtUp(t *testing.T) {
	path := fileWith(t, "k 1", "k 2")
	b := open(t, settings.Settings{Path: path}, readerUsage("k"))
	s := b.subscribe("k", settings.Subscription{Replay: true})
	b.receiveToEnd(s)
	closeSub(t, s)
	b.put("k", "3")
	next, err := resume(t, settings.Settings{Path: path}, readerUsage("k"), b.end())
	if err != nil {
		t.Fatal(err)
	}
	s = next.subscribe("k", settings.Subscription{Replay: true})
	defer closeSub(t, s)
	if ds, _ := next.receiveToEnd(s); len(ds) > 0 {
		t.Errorf("received %q", servicetest.Texts(ds))
	}
}

// The resume state is ignored, and the start option applies, if the subscription's options changed,
// the file was replaced or the state cannot be parsed.
func TestResumeStateIsIgnoredIfItDoesNotMatch(t *testing.T) {
	path := fileWith(t, "k 1", "k 2")
	b := open(t, settings.Settings{Path: path}, readerUsage("k"))
	s := b.subscribe("k", settings.Subscription{Start: settings.Beginning()})
	b.take(s, 2)
	closeSub(t, s)
	state := b.end()
	for _, tt := range []struct {
		name, path string
		state      []byte
		o          settings.Subscription
		warns      bool
	}{
		{"other options", path, state, settings.Subscription{Start: settings.Sequence(1)}, false},
		{"another file", fileWith(t, "k 1", "k 2"), []byte(strings.Replace(string(state), `"created":17`, `"created":16`, 1)), settings.Subscription{Start: settings.Beginning()}, true},
		{"rubbish", path, []byte("{"), settings.Subscription{Start: settings.Beginning()}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			next, err := resume(t, settings.Settings{Path: tt.path}, readerUsage("k"), tt.state)
			if err != nil {
				t.Fatal(err)
			}
			s := next.subscribe("k", tt.o)
			defer closeSub(t, s)
			ds, _ := next.take(s, 2)
			servicetest.Expect(t, "deliveries", servicetest.Texts(ds), "k 1 stream-sequence=1", "k 2 stream-sequence=2")
			if warned := strings.Contains(next.log.String(), "level=WARN"); warned != tt.warns {
				t.Errorf("log: %s", next.log)
			}
		})
	}
}

// The resume state is saved at Subscribe and at Close, but not after every batch.
func TestResumeStateIsSavedPeriodically(t *testing.T) {
	const n = 2000
	records := make([]string, n)
	for i := range records {
		records[i] = fmt.Sprintf("k %d", i)
	}
	b := open(t, settings.Settings{Path: fileWith(t, records...)}, readerUsage("k"))
	var k resumeRecorder
	b.conn.(pluginapi.Resumer).ReportResume(k.keep)
	s := b.subscribe("k", settings.Subscription{Start: settings.Beginning()})
	defer closeSub(t, s)
	begun, _ := k.state()
	if len(begun) == 0 {
		t.Error("no resume state was saved at Subscribe")
	}
	for range n {
		if _, err := s.Receive(b.ctx, pluginapi.Room{Messages: 1, Bytes: 1}); err != nil {
			t.Fatal(err)
		}
	}
	if _, count := k.state(); count > n/2 {
		t.Errorf("saved %d times for %d batches", count, n)
	}
	last := b.end()
	if string(last) == string(begun) {
		t.Error("Close did not return the final position")
	}
}
