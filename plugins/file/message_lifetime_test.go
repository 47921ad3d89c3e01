// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// patternedMessage builds a message in which every byte is derived from key and n.
func patternedMessage(key string, n uint64) core.Message {
	size := int(n*37%1500) + 8
	if n%97 == 0 {
		size += int(n * 911 % 300_000) // some messages must exceed one gRPC frame and one file read
	}
	m := core.Message{Name: key, Payload: binary.BigEndian.AppendUint64(nil, n)}
	m.Payload = fill(m.Payload, key, n, size)
	for i := range n % 4 { // every fourth message has no headers, and so no envelope
		m.Headers = append(m.Headers, core.Header{
			Name: fmt.Sprintf("h%d-%d", i, n%50), Value: fmt.Appendf(nil, "%s %x", key, fill(nil, key, n+i, int(n%40))),
		})
	}
	return m
}

func fill(b []byte, key string, n uint64, size int) []byte {
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, key, n)
	random := rand.NewPCG(n, h.Sum64())
	for len(b) < size {
		b = binary.LittleEndian.AppendUint64(b, random.Uint64())
	}
	return b[:max(size, 8)]
}

// checkPatterned returns "" if the message is intact, or else describes how it differs from patternedMessage.
func checkPatterned(key string, payload []byte, headers core.Headers) string {
	if len(payload) < 8 {
		return fmt.Sprintf("%s with a payload of %x", key, payload)
	}
	n := binary.BigEndian.Uint64(payload)
	if n > 1<<20 {
		return fmt.Sprintf("%s with number %x", key, n)
	}
	want := patternedMessage(key, n)
	if string(payload) != string(want.Payload) {
		return fmt.Sprintf("%s %d has the wrong payload", key, n)
	}
	if len(headers) != len(want.Headers)+1 {
		return fmt.Sprintf("%s %d has the headers %v", key, n, headers)
	}
	for _, h := range want.Headers {
		if v, _ := headers.Get(h.Name); string(v) != string(h.Value) {
			return fmt.Sprintf("%s %d has the header %s: %q", key, n, h.Name, v)
		}
	}
	if v, _ := headers.Get("stream-sequence"); string(v) != strconv.FormatUint(n, 10) {
		return fmt.Sprintf("%s %d has the number %q", key, n, v)
	}
	return ""
}

// keptMessage is a message that a handler retained.
type keptMessage struct {
	key     string
	payload []byte
	headers core.Headers
}

// writePatterned writes n messages under each key.
func writePatterned(t *testing.T, path string, n uint64, keys ...string) {
	t.Helper()
	b := open(t, settings.Settings{Path: path, BeaconInterval: 64 << 10}, writerUsage(keys...))
	for i := range n {
		for _, k := range keys {
			out := servicetest.Message(k, "")
			out.Message = patternedMessage(k, i+1)
			b.publish(out)
		}
	}
	b.end()
}

// readPatterned reads the file with many slow subscriptions, small windows and requeues, until all have
// caught up. If keep is true, handlers retain their messages without copying, and check them later.
func readPatterned(t *testing.T, p host.Plugin, path string, keep bool, n int) {
	log := &logtest.Log{}
	h := host.New(host.WithLogger(slog.New(slog.NewTextHandler(log, nil))), servicetest.WithJournal(t))
	in := h.Endpoint("in", p, settings.Settings{Path: path, BeaconInterval: 64 << 10})
	var mu sync.Mutex
	var kept []keptMessage
	var seen atomic.Int64
	want := int64(0)
	for i, s := range []struct {
		name  string
		group string
		times int
	}{{"ka", "", 1}, {"k*", "", 2}, {"ka*", "g1", 1}, {"*", "g2", 2}, {"kb", "g3", 1}} {
		sub := in.Subscription(s.name, host.Options(settings.Subscription{Replay: true, Group: s.group}),
			host.Window([]int{300, 3, 40, 7, 1}[i], []int64{0, 5000, 100_000, 0, 1}[i]))
		want += int64(s.times * n)
		var rules []host.Rule
		if s.group != "" {
			rules = []host.Rule{servicetest.QuickBackoff(), host.Workers(3)}
		}
		host.Handle(sub, func(_ context.Context, m *host.Message[[]byte]) error {
			diff := checkPatterned(m.Name(), m.Value, m.Headers())
			if rand.IntN(20) == 0 {
				time.Sleep(time.Duration(rand.IntN(2000)) * time.Microsecond)
				diff += checkPatterned(m.Name(), m.Value, m.Headers())
			}
			if diff != "" {
				t.Errorf("subscription %d, attempt %d: %s", i, m.Attempt(), diff)
			}
			if keep {
				mu.Lock()
				kept = append(kept, keptMessage{m.Name(), m.Value, m.Headers()})
				mu.Unlock()
			}
			if s.group != "" && m.Attempt() < 3 && rand.IntN(8) == 0 {
				if rand.IntN(2) == 0 {
					return host.RetryAfter(time.Duration(rand.IntN(10))*time.Millisecond, nil)
				}
				return host.Retry(nil)
			}
			seen.Add(1)
			return nil
		}, rules...)
	}
	ctx, cancel := context.WithTimeout(t.Context(), servicetest.Timeout)
	defer cancel()
	if err := h.Run(ctx); err != nil {
		t.Fatalf("the host ended with %v\n%.3000s", err, log)
	}
	for _, m := range kept {
		if diff := checkPatterned(m.key, m.payload, m.headers); diff != "" {
			t.Fatalf("retained message: %s", diff)
		}
	}
	if got := seen.Load(); got != want {
		t.Errorf("%d messages were settled, want %d\n%.3000s", got, want, log)
	}
}

// With an in-process plugin, handlers may retain messages: later reads never overwrite their memory.
func TestInProcessMessagesAreNeverOverwritten(t *testing.T) {
	path := newPath(t)
	writePatterned(t, path, 300, "ka", "kb")
	readPatterned(t, host.Plugin{Name: "file", InProcess: file.New()}, path, true, 300)
}
