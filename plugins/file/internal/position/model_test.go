// SPDX-License-Identifier: Apache-2.0

package position

import (
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// wantState is the expected position: the delivery count of each unsettled record, and
// the first undelivered record.
type wantState struct {
	counts map[int]uint32
	next   int
}

func (t wantState) clone() wantState { return wantState{counts: maps.Clone(t.counts), next: t.next} }

// model checks that a Tracker matches the expected state across crashes and failed writes.
type model struct {
	records []RecordRef
	disk    *fakeDisk
	tracker *Tracker
	now     wantState  // the expected state in memory
	kept    wantState  // the expected state on disk
	prior   wantState  // the state on disk before the last write
	half    *wantState // the state that a failed write tried to save, and may have saved in part
	whole   bool       // whether the write before the last one succeeded
	seen    int        // number of disk writes that the model has processed
	index   map[Place]int
	out     map[int]*Entry // deliveries in flight
	queued  []int          // records awaiting redelivery, in order
}

// wrote updates the model after a call that might have saved the position.
func (m *model) wrote(err error) {
	if m.disk.writes == m.seen {
		return
	}
	m.seen = m.disk.writes
	switch {
	case err == nil:
		m.prior, m.kept, m.whole, m.half = m.kept, m.now.clone(), m.half == nil, nil
	case m.half == nil:
		attempted := m.now.clone()
		m.half = &attempted
	}
}

func (m *model) deliver(t *rapid.T) {
	n := min(rapid.IntRange(1, 40).Draw(t, "n"), len(m.records)-1-m.now.next)
	from := m.now.next
	es := m.tracker.Deliver(nil, m.records[from:from+n], m.records[from+n].Place)
	for i, e := range es {
		if e.Attempt != 1 {
			t.Fatalf("first delivery is number %d", e.Attempt)
		}
		m.now.counts[from+i] = 1
		m.out[from+i] = e
	}
	m.now.next += n
	m.wrote(m.tracker.Save())
}

func (m *model) redeliver(t *rapid.T) {
	for range rapid.IntRange(1, 5).Draw(t, "n") {
		e := m.tracker.PeekRedelivery()
		if (e == nil) != (len(m.queued) == 0) {
			t.Fatalf("waiting %v, want %v", e, m.queued)
		}
		if e == nil {
			break
		}
		i := m.queued[0]
		m.queued = m.queued[1:]
		if e.Place != m.records[i].Place {
			t.Fatalf("redelivered %v, want %v", e.Place, m.records[i].Place)
		}
		if rapid.IntRange(0, 9).Draw(t, "drop") == 0 {
			m.tracker.DropRedelivery()
			delete(m.now.counts, i)
			continue
		}
		m.now.counts[i]++
		e = m.tracker.Redeliver()
		m.out[i] = e
		if e.Attempt != m.now.counts[i] {
			t.Fatalf("attempt %d, want %d", e.Attempt, m.now.counts[i])
		}
	}
	m.wrote(m.tracker.Save())
}

func (m *model) settle(t *rapid.T) {
	all := slices.Sorted(maps.Keys(m.out))
	if len(all) == 0 {
		return
	}
	chosen := rapid.SliceOfNDistinct(rapid.SampledFrom(all), 1, min(len(all), 30), rapid.ID[int]).Draw(t, "chosen")
	vs := make([]Verdict, len(chosen))
	for k, i := range chosen {
		vs[k] = Verdict{Entry: m.out[i], Requeue: rapid.IntRange(0, 3).Draw(t, "requeue") == 0}
	}
	err := m.tracker.Settle(vs)
	for k, i := range chosen {
		if vs[k].Outcome != Done {
			t.Fatalf("outcome %d, want done", vs[k].Outcome)
		}
		if vs[k].Requeue {
			m.queued = append(m.queued, i)
		} else {
			delete(m.now.counts, i)
		}
		delete(m.out, i)
	}
	m.wrote(err)
	for k := range vs {
		vs[k].Requeue = k%2 == 0
		vs[k].Outcome = Done
	}
	m.wrote(m.tracker.Settle(vs))
	if slices.ContainsFunc(vs, func(v Verdict) bool { return v.Outcome != Stale }) {
		t.Fatal("a second verdict is not stale")
	}
}

func (m *model) release(t *rapid.T) {
	for i, e := range m.out {
		if i%7 == 0 {
			m.tracker.Release(e)
			delete(m.out, i)
		}
	}
}

func (m *model) seek(t *rapid.T) {
	to := rapid.IntRange(0, m.now.next).Draw(t, "to")
	old := slices.Collect(maps.Values(m.out))
	m.now, m.out, m.queued = wantState{counts: map[int]uint32{}, next: to}, map[int]*Entry{}, nil
	m.wrote(m.tracker.Reset(m.records[to].Place))
	vs := acks(old...)
	m.wrote(m.tracker.Settle(vs))
	if slices.ContainsFunc(vs, func(v Verdict) bool { return v.Outcome != Stale }) {
		t.Fatal("a verdict from before a seek is not stale")
	}
}

// read loads the position stored on a disk.
func (m *model) read(t *rapid.T, d *fakeDisk) (*Tracker, wantState) {
	tr := mustOpen(t, d)
	got := wantState{counts: map[int]uint32{}, next: m.index[tr.Next()]}
	last := -1
	for _, u := range pending(tr) {
		i := m.index[u.place]
		if i <= last {
			t.Fatalf("record %d is listed after record %d", i, last)
		}
		got.counts[i], last = u.deliveries, i
	}
	return tr, got
}

// crash abandons the tracker without closing it.
func (m *model) crash(t *rapid.T) { m.reopen(t) }

// reopen opens the disk again and compares it with the expected state.
func (m *model) reopen(t *rapid.T) {
	d := &fakeDisk{bytes: m.disk.bytes} // the old tracker is discarded, and a copy is slow under -race
	tr, got := m.read(t, d)
	if m.half != nil {
		m.checkTornState(t, m.kept, *m.half, m.now, got)
		m.kept = got
	} else if got.next != m.kept.next || !maps.Equal(got.counts, m.kept.counts) {
		t.Fatalf("position (-want +got):\n%s", cmp.Diff(m.kept, got, cmp.AllowUnexported(wantState{})))
	}
	*m = model{
		records: m.records, index: m.index, disk: d, tracker: tr, now: m.kept.clone(), kept: m.kept, prior: m.kept.clone(),
		out: map[int]*Entry{}, queued: slices.Sorted(maps.Keys(m.kept.counts)),
	}
}

// finish shuts down cleanly and refunds the attempts of some in-flight deliveries. The
// last write can fail or be torn.
func (m *model) finish(t *rapid.T) {
	var kept []*Entry
	for i, e := range m.out {
		if i%3 == 0 {
			kept = append(kept, e)
		}
	}
	m.wrote(m.tracker.RefundAttempts(kept...))
	for i := range m.out {
		if i%3 != 0 {
			m.now.counts[i]--
		}
	}
	m.disk.fail = rapid.IntRange(0, 1).Draw(t, "fails")
	m.disk.short = rapid.IntRange(0, 2000).Draw(t, "bytes")
	m.wrote(m.tracker.Close())
	m.tear(t)
	m.reopen(t)
}

// close shuts down cleanly.
func (m *model) close(t *rapid.T) {
	m.disk.fail = 0
	if err := m.tracker.Close(); err != nil || !m.disk.closed {
		t.Fatalf("close: %v", err)
	}
	m.kept, m.half = m.now.clone(), nil
	m.reopen(t)
}

// tear checks the state that would be loaded if part of the last write were lost.
func (m *model) tear(t *rapid.T) {
	if m.half != nil || !m.whole || m.disk.writes < 2 {
		return
	}
	_, got := m.read(t, m.disk.torn(rapid.IntRange(0, 300).Draw(t, "bytes"), rapid.Bool().Draw(t, "first")))
	m.checkTornState(t, m.prior, m.kept, m.kept, got)
}

// checkTornState checks the state that was loaded after a series of interrupted writes. The argument prior is
// the state before the series. The arguments first and last are what its first and last writes tried to save.
func (m *model) checkTornState(t *rapid.T, prior, first, last, got wantState) {
	if got.next != prior.next && got.next != first.next && got.next != last.next {
		t.Fatalf("next is %d, want %d, %d or %d", got.next, prior.next, first.next, last.next)
	}
	for i, n := range got.counts {
		saved := []uint32{prior.counts[i], first.counts[i], last.counts[i]}
		_, before := prior.counts[i]
		_, behind := first.counts[i]
		_, end := last.counts[i]
		if !before && !behind && !end || n < slices.Min(saved) || n > slices.Max(saved) {
			t.Fatalf("record %d has %d deliveries, the writes saved %d", i, n, saved)
		}
	}
	for i := range first.counts {
		_, left := last.counts[i]
		if _, ok := got.counts[i]; !ok && left && i < got.next {
			t.Fatalf("record %d is missing", i)
		}
	}
}

func TestModel(t *testing.T) {
	records := stream(4000)
	index := map[Place]int{}
	for i, r := range records {
		index[r.Place] = i
	}
	rapid.Check(t, func(t *rapid.T) {
		d := &fakeDisk{}
		m := &model{
			records: records, index: index, disk: d, tracker: mustOpen(t, d),
			now: wantState{counts: map[int]uint32{}}, out: map[int]*Entry{},
		}
		m.wrote(m.tracker.Reset(records[0].Place))
		t.Repeat(map[string]func(*rapid.T){
			"": func(t *rapid.T) {
				if m.tracker.Idle() != (len(m.out)+len(m.queued) == 0) {
					t.Fatalf("idle is %v with %d deliveries and %d waiting", m.tracker.Idle(), len(m.out), len(m.queued))
				}
			},
			"deliver": m.deliver,
			"again":   m.redeliver,
			"settle":  m.settle,
			"release": m.release,
			"seek":    m.seek,
			"tear":    m.tear,
			"crash":   m.crash,
			"close":   m.close,
			"finish":  m.finish,
			"fail": func(t *rapid.T) {
				m.disk.fail, m.disk.short = rapid.IntRange(1, 3).Draw(t, "writes"), rapid.IntRange(0, 50).Draw(t, "bytes")
			},
		})
	})
}
