// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/intake"
)

const (
	modelSeeds = 100 // the number of random runs for each kind of server
	modelSteps = 200
)

// model connects a simulated broker and a simulated host through a real Intake.
type model struct {
	t     *testing.T
	r     *rand.Rand
	s     *modelServer
	in    *intake.Intake
	held  []any // deliveries that the host holds
	voids []any // voided deliveries, which the host may still ack late
	of    map[any]modelID
	live  map[modelID]any
	acked map[modelID]bool // messages whose ack Settle or AckLate has accepted
	steps []string
}

// TestModel runs random host and broker actions. No message may be lost, delivered while the host still
// holds it, or delivered after its ack.
func TestModel(t *testing.T) {
	for _, counts := range []bool{true, false} {
		for _, indexes := range []bool{true, false} {
			t.Run(fmt.Sprintf("counts %v, indexes %v", counts, indexes), func(t *testing.T) {
				for seed := range uint64(modelSeeds) {
					synctest.Test(t, func(t *testing.T) { runModel(t, seed, counts, indexes) })
					if t.Failed() {
						return
					}
				}
			})
		}
	}
}

func runModel(t *testing.T, seed uint64, counts, indexes bool) {
	r, own := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2)) //nolint:gosec // tests need reproducible randomness
	m := &model{
		t: t, r: r, s: newModelServer(own, counts, indexes),
		of: map[any]modelID{}, live: map[modelID]any{}, acked: map[modelID]bool{},
	}
	profile := core.Capabilities{Ack: core.AckSingle, Rewinds: !counts}
	if counts {
		profile.Counts = core.CountNative
	}
	m.in = intake.New(intake.Config{Profile: profile, BatchWait: time.Second})
	ctx, cancel := context.WithCancel(t.Context())
	m.s.lane = m.in.NewLane(ctx, m.s)
	for range modelSteps {
		m.step()
		if r.IntN(3) == 0 {
			synctest.Wait() // wait until the acks have reached the server
		}
	}
	m.drain()
	cancel()
	m.in.Wait()
	if t.Failed() {
		t.Logf("seed %d: %q", seed, m.steps)
	}
}

func (m *model) note(format string, args ...any) {
	m.steps = append(m.steps, fmt.Sprintf(format, args...))
}

func (m *model) step() {
	switch n := m.r.IntN(20); {
	case n < 3:
		m.s.publish(1 + int32(max(0, m.r.IntN(6)-2)))
	case n < 6:
		m.s.send(1 + m.r.IntN(5))
	case n < 11:
		m.receive(m.r.IntN(8))
	case n < 14:
		m.settle(core.VerdictAck)
	case n < 16:
		m.settle(core.VerdictRequeue)
	case n < 17:
		m.release()
	case n < 18:
		m.late()
	case n < 19:
		m.note("lose")
		m.s.lose()
	default:
		m.note("join")
		m.s.join()
	}
}

// receive accepts up to room deliveries, without waiting.
func (m *model) receive(room int) {
	m.s.arrive()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	b, err := m.in.Receive(ctx, pluginapi.Room{Messages: room, Bytes: 1 << 20})
	if err != nil && ctx.Err() == nil {
		m.t.Fatal(err)
	}
	for _, v := range b.Voids {
		for _, h := range v.Handles {
			m.void(h, v.Returns)
		}
	}
	if len(b.Deliveries) > room {
		m.t.Errorf("got %d deliveries with room for %d", len(b.Deliveries), room)
	}
	for i := range b.Deliveries {
		m.delivered(&b.Deliveries[i])
	}
	if b.Memory != nil {
		b.Memory.Release()
	}
}

func (m *model) void(h any, returns bool) {
	id := m.of[h]
	m.note("void %v", id)
	if !returns {
		m.t.Errorf("%v is void but will not be redelivered", id)
	}
	if m.live[id] != h {
		return // the host has already settled this delivery
	}
	delete(m.live, id)
	m.drop(h)
	m.voids = append(m.voids, h)
}

func (m *model) delivered(d *pluginapi.Delivery) {
	var id modelID
	if _, err := fmt.Sscanf(string(d.Message.Payload), "7:%d:%d", &id.entry, &id.batch); err != nil {
		m.t.Fatal(err)
	}
	m.note("delivered %v", id)
	if m.live[id] != nil {
		m.t.Errorf("%v is delivered while the host has it", id)
	}
	if m.acked[id] {
		m.t.Errorf("%v is delivered after its ack", id)
	}
	if !m.s.counts {
		for o := range m.live {
			if o.entry > id.entry || o.entry == id.entry && o.batch > id.batch {
				m.t.Errorf("%v is delivered after the later message %v", id, o)
			}
		}
	}
	if (d.Attempt > 0) != m.s.counts {
		m.t.Errorf("%v has attempt %d", id, d.Attempt)
	}
	m.of[d.Handle], m.live[id] = id, d.Handle
	m.held = append(m.held, d.Handle)
}

func (m *model) drop(h any) {
	for i := range m.held {
		if m.held[i] == h {
			m.held = append(m.held[:i], m.held[i+1:]...)
			return
		}
	}
}

func (m *model) pick(from []any) (any, bool) {
	if len(from) == 0 {
		return nil, false
	}
	return from[m.r.IntN(len(from))], true
}

func (m *model) settle(kind core.VerdictKind) {
	h, ok := m.pick(m.held)
	if !ok {
		return
	}
	id := m.of[h]
	m.note("%v of %v", kind, id)
	res := m.in.Settle(context.Background(), []pluginapi.Verdict{{Handle: h, Kind: kind}})
	m.drop(h)
	delete(m.live, id)
	switch {
	case res[0].Status == pluginapi.ResultDone:
		m.acked[id] = m.acked[id] || kind == core.VerdictAck
	case res[0].Status != pluginapi.ResultStale || kind == core.VerdictAck:
		m.t.Errorf("%v of %v: %+v", kind, id, res[0])
	}
}

func (m *model) release() {
	if h, ok := m.pick(m.held); ok {
		m.note("release %v", m.of[h])
		m.in.Release([]any{h})
		delete(m.live, m.of[h])
		m.drop(h)
	}
}

func (m *model) late() {
	h, ok := m.pick(m.voids)
	if !ok {
		return
	}
	id := m.of[h]
	m.note("late %v", id)
	if m.in.AckLate(context.Background(), []any{h})[0].Status == pluginapi.ResultDone {
		m.acked[id] = true
	}
}

// drain receives and acks messages until the server has none left.
func (m *model) drain() {
	m.note("drain")
	m.s.lose()
	m.s.join()
	limit := time.Now().Add(3 * time.Minute) // on the fake clock
	for !m.s.done() {
		m.s.send(100)
		m.receive(100)
		for len(m.held) > 0 {
			m.settle(core.VerdictAck)
		}
		ctx, cancel := context.WithTimeout(m.t.Context(), time.Second)
		m.in.Flush(ctx)
		<-ctx.Done() // blocking here advances the fake clock
		cancel()
		if time.Now().After(limit) || m.t.Failed() {
			m.t.Errorf("the server has %d entries that are not acked", len(m.s.entries))
			return
		}
	}
	if n, retained := m.in.Leftovers(); n > 0 || retained != 0 {
		m.t.Errorf("left over: %d entries, %d bytes", n, retained)
	}
}
