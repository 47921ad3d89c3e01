// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/intake"
)

type modelID struct {
	entry int64
	batch int32
}

func (i modelID) String() string { return fmt.Sprintf("7:%d:%d", i.entry, i.batch) }

type modelEntry struct {
	acked []bool // whether each message in the entry is acked
	sent  bool
	count uint32 // the redelivery count
}

// modelServer simulates a broker with one partition.
type modelServer struct {
	counts  bool // the broker counts redeliveries, as on a shared subscription
	indexes bool // the broker stores acks for parts of a batch
	lane    *intake.Lane

	mu      sync.Mutex
	r       *rand.Rand
	entries []*modelEntry
	transit [][]intake.Message // entries that were sent, but have not arrived yet
	down    bool
	nacks   int
}

func newModelServer(r *rand.Rand, counts, indexes bool) *modelServer {
	return &modelServer{counts: counts, indexes: indexes, r: r}
}

func (s *modelServer) locked(f func()) { s.mu.Lock(); defer s.mu.Unlock(); f() }

func (s *modelServer) publish(size int32) {
	s.locked(func() { s.entries = append(s.entries, &modelEntry{acked: make([]bool, size)}) })
}

func (s *modelServer) done() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(s.entries, func(e *modelEntry) bool { return slices.Contains(e.acked, false) })
}

func (s *modelServer) Nack(id lib.MessageID) {
	if !s.counts {
		panic("nack on an ordered subscription")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nacks++
	if e := s.entries[id.EntryID()]; !s.down && e.sent {
		e.sent = false
		e.count++
	}
}

func (s *modelServer) Ack(ids []lib.MessageID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down && s.r.IntN(3) > 0 {
		return errors.New("the acks were lost")
	}
	for _, id := range ids {
		e := s.entries[id.EntryID()]
		e.count = 0
		if id.BatchSize() <= 1 {
			e.acked = slices.Repeat([]bool{true}, len(e.acked))
		} else if s.indexes {
			e.acked[id.BatchIdx()] = true
		}
	}
	if s.down {
		return errors.New("the confirmation was lost")
	}
	return nil
}

// send dispatches up to n entries. They stay in transit until arrive is called, so acks can overtake them.
func (s *modelServer) send(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, e := range s.entries {
		if s.down || n == 0 || e.sent || !slices.Contains(e.acked, false) {
			continue
		}
		e.sent = true
		n--
		var messages []intake.Message
		for k, acked := range e.acked {
			if !acked {
				m := intake.Message{ID: batchID{lib.NewMessageID(7, int64(i), int32(k), 0), int32(len(e.acked))}, Redeliveries: e.count}
				m.Content.Message.Payload = []byte(modelID{int64(i), int32(k)}.String())
				messages = append(messages, m)
			}
		}
		s.transit = append(s.transit, messages)
	}
}

func (s *modelServer) arrive() {
	for _, messages := range s.transit {
		s.lane.Add(messages)
	}
	s.transit = nil
}

func (s *modelServer) lose() {
	s.lane.Disconnect()
	s.locked(func() { s.down, s.transit = true, nil })
}

func (s *modelServer) join() {
	if !s.down {
		return
	}
	s.locked(func() {
		s.down = false
		for _, e := range s.entries {
			e.sent = false
		}
	})
	s.lane.Reset()
}

type batchID struct {
	lib.MessageID
	size int32
}

func (b batchID) BatchSize() int32 { return b.size }

func TestRetriedBatchThatOthersPartlyAcked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, s := intake.New(intake.Config{Profile: core.Capabilities{Ack: core.AckSingle}}), newModelServer(nil, true, true)
		s.entries = []*modelEntry{{acked: []bool{true, false, false, true}}}
		s.lane = in.NewLane(t.Context(), s)
		for _, kind := range []core.VerdictKind{core.VerdictRequeue, core.VerdictAck} {
			s.send(1)
			s.arrive()
			b, err := in.Receive(t.Context(), pluginapi.Room{Messages: 9, Bytes: 999})
			if err != nil || len(b.Deliveries) != 2 {
				t.Fatalf("got %d deliveries, %v; want 2", len(b.Deliveries), err)
			}
			handles := []any{b.Deliveries[0].Handle, b.Deliveries[1].Handle}
			in.Hold(handles)
			in.Settle(t.Context(), []pluginapi.Verdict{{Handle: handles[0], Kind: kind}, {Handle: handles[1], Kind: kind}})
			synctest.Wait()
		}
		if !s.done() || s.nacks != 1 {
			t.Errorf("got acks %v after %d nacks, want all after 1", s.entries[0].acked, s.nacks)
		}
	})
}
