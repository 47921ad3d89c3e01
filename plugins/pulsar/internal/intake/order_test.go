// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/intake"
)

// orderModel simulates a host that keeps each key in order, and a broker that can lose acks in a crash.
type orderModel struct {
	t      *testing.T
	r      *rand.Rand
	server *modelServer
	in     *intake.Intake
	saved  [][]bool // the acks that survive a crash

	keys      map[string]int // maps each payload to its key
	newest    [3]string      // the last published payload of each key
	handled   [3]string      // the last handled payload of each key
	delivered [3][]pluginapi.Delivery
}

func TestKeysEndOnTheirNewestMessageAlthoughTheBrokerForgetsAcks(t *testing.T) {
	for _, indexes := range []bool{true, false} {
		for seed := range uint64(modelSeeds) {
			synctest.Test(t, func(t *testing.T) {
				m := &orderModel{
					t: t, r: rand.New(rand.NewPCG(seed, 1)), keys: map[string]int{},
					server: newModelServer(rand.New(rand.NewPCG(seed, 2)), false, indexes),
					in:     intake.New(intake.Config{Profile: ordered, KeepOrder: true}),
				}
				m.server.lane = m.in.NewLane(t.Context(), m.server)
				for range 60 {
					m.step()
					synctest.Wait()
				}
				m.drain()
				if m.handled != m.newest {
					t.Fatalf("seed %d, index acks %v: keys end on %q, want %q", seed, indexes, m.handled, m.newest)
				}
			})
		}
	}
}

func (m *orderModel) step() {
	switch n := m.r.IntN(20); {
	case n < 3:
		size := 1 + m.r.Int32N(3)
		for i := range size {
			payload, key := modelID{int64(len(m.server.entries)), i}.String(), m.r.IntN(len(m.newest))
			m.keys[payload], m.newest[key] = key, payload
		}
		m.server.publish(size)
	case n < 7:
		m.receive()
	case n < 17:
		m.handle(m.r.IntN(len(m.newest)))
	case n < 18:
		m.saved = nil
		for _, e := range m.server.entries {
			m.saved = append(m.saved, slices.Clone(e.acked))
		}
	default:
		m.crash()
	}
}

// crash restarts the broker with only its saved acks. One running handler finishes during the restart.
func (m *orderModel) crash() {
	m.server.lose()
	for i, e := range m.server.entries {
		clear(e.acked)
		if i < len(m.saved) {
			copy(e.acked, m.saved[i])
		}
	}
	m.server.join()
	m.handle(m.r.IntN(len(m.newest)))
	m.receive()
}

func (m *orderModel) receive() {
	m.server.send(plenty.Messages)
	m.server.arrive()
	ctx, cancel := context.WithCancel(m.t.Context())
	cancel()
	b, _ := m.in.Receive(ctx, plenty)
	for _, v := range b.Voids {
		for key := range m.delivered {
			m.delivered[key] = slices.DeleteFunc(m.delivered[key], func(d pluginapi.Delivery) bool { return slices.Contains(v.Handles, d.Handle) })
		}
	}
	for _, d := range b.Deliveries {
		key := m.keys[string(d.Message.Payload)]
		m.delivered[key] = append(m.delivered[key], d)
	}
}

func (m *orderModel) handle(key int) {
	if len(m.delivered[key]) == 0 {
		return
	}
	d := m.delivered[key][0]
	m.delivered[key], m.handled[key] = m.delivered[key][1:], string(d.Message.Payload)
	m.in.Settle(m.t.Context(), []pluginapi.Verdict{{Handle: d.Handle, Kind: core.VerdictAck}})
}

func (m *orderModel) drain() {
	for range len(m.keys) + 1 {
		m.receive()
		for key := range m.newest {
			m.handle(key)
		}
		synctest.Wait()
	}
	if !m.server.done() {
		m.t.Error("some messages stay unacked")
	}
}

func TestHungMessageOfABatchDelaysABoundedNumberOfAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const batch, limit = 1000, 20_000
		in, s := intake.New(intake.Config{Profile: ordered, KeepOrder: true}), newModelServer(nil, false, false)
		s.lane = in.NewLane(t.Context(), s)
		hung := fmt.Sprint(modelID{})
		for behind := 0; behind <= limit+batch; behind += batch {
			s.publish(batch)
			s.send(1)
			s.arrive()
			b, err := in.Receive(t.Context(), pluginapi.Room{Messages: batch, Bytes: 1 << 30})
			if err != nil || len(b.Deliveries) != batch {
				t.Fatalf("got %d deliveries and %v after %d messages", len(b.Deliveries), err, behind)
			}
			for _, d := range b.Deliveries {
				if string(d.Message.Payload) != hung {
					in.Settle(t.Context(), []pluginapi.Verdict{{Handle: d.Handle, Kind: core.VerdictAck}})
				}
			}
			synctest.Wait()
			if got := s.lane.Unacked().Behind; behind <= limit && got != behind {
				t.Errorf("got %d acks waiting for the batch, want %d", got, behind)
			}
			if got, want := s.entries[len(s.entries)-1].acked[0], behind > limit; got != want {
				t.Fatalf("%d messages after the batch: got acked = %v, want %v", behind, got, want)
			}
		}
	})
}

func TestAcksDoNotWaitForABatchThatWentBackToTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{intake.New(intake.Config{Profile: shared, KeepOrder: true}), t, newModelServer(nil, true, true), map[any]string{}}
		f.server.lane = f.NewLane(t.Context(), f.server)
		f.server.publish(2)
		f.server.publish(1)
		handles := f.expect("0:0 0:1 1:0")
		f.ack(handles[0], handles[2])
		f.settle(core.VerdictRequeue, pluginapi.ResultDone, handles[1])
		synctest.Wait()
		if !f.server.entries[1].acked[0] {
			t.Error("the message after the batch is not acked")
		}
	})
}
