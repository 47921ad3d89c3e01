// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

var errDisk = errors.New("disk failed")

type diskState int

const (
	diskWorks     diskState = iota
	diskFull                // only removals work
	diskDown                // every call fails
	diskUncertain           // a write is applied, but reports an error
)

type brokerState int

const (
	brokerConfirms brokerState = iota
	brokerRefuses
	brokerIsSilent // the broker neither stores nor confirms a message
)

// row is a stored record.
type row struct {
	id, key, endpoint string
	name              string
	purpose           uint8
	payload           []byte
	due, leased       time.Time
	failures          int
	reason            string
}

func (r *row) claimable() time.Time {
	if r.leased.After(r.due) {
		return r.leased
	}
	return r.due
}

// world is the journal and the broker, which outlive a host. Use it in a synctest bubble.
type world struct {
	mu        sync.Mutex
	disk      diskState
	broker    brokerState
	rows      []*row
	lastID    int
	published []published
}

type published struct {
	core.Message
	at time.Time
}

// do waits until all goroutines are blocked, and then calls f.
func (w *world) do(f func()) {
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) find(key string) *row {
	if i := slices.IndexFunc(w.rows, func(r *row) bool { return r.key == key }); i >= 0 {
		return w.rows[i]
	}
	return nil
}

func (w *world) expect(t *testing.T, stored, published int) {
	t.Helper()
	var rows, sent int
	w.do(func() { rows, sent = len(w.rows), len(w.published) })
	if rows != stored || sent != published {
		t.Fatalf("got %d stored and %d published, want %d and %d", rows, sent, stored, published)
	}
}

// process is one run of a host. Endpoint "up" reaches the broker, and "down" has no plugin.
// Destination "loop" is an in-process queue, and "gone" is no longer valid. The broker can drop messages
// for "elsewhere" and "back". This process subscribes to "back".
type process struct {
	*world
	*Scheduler
	reader   reader
	crashed  atomic.Bool
	receipts chan []frame.Receipt
	ended    context.Context
	close    func()
}

func (w *world) start(t *testing.T) *process {
	t.Helper()
	ended, end := context.WithCancel(context.Background())
	p := &process{world: w, receipts: make(chan []frame.Receipt), ended: ended}
	log, timers := slog.New(slog.DiscardHandler), clock.New()
	boxes := map[string]*publish.Window{"up": publish.New(publish.Options{}), "down": publish.New(publish.Options{})}
	boxes["up"].Attach(p, 1, end)
	store := NewStore(StoreOptions{Journal: fakeJournal{p: p}, Logger: log, Configured: func(e string) bool { return boxes[e] != nil }})
	p.Scheduler = New(Options{
		Logger: log, Clock: timers, Store: store, PublishWindows: func(e string) *publish.Window { return boxes[e] },
		Reader: func(*Record) Reader { return &p.reader },
		Route: func(r *Record) fate.Route {
			switch r.Out.Message.Name {
			case "gone":
				return fate.Route{State: fate.RouteRefused}
			case "back", "elsewhere":
				return fate.Route{State: fate.RouteOpen, Caps: core.Publishing{Retains: core.RetainTransport}, Drops: true, Returns: r.Out.Message.Name == "back"}
			case "loop":
				return fate.Route{State: fate.RouteOpen, Caps: core.Publishing{Retains: core.RetainProcess}}
			}
			return fate.Route{State: fate.RouteOpen, Caps: core.Publishing{Retains: core.RetainTransport}}
		},
	})
	p.close = sync.OnceFunc(func() {
		p.Close(context.Background())
		boxes["up"].Close()
		timers.Close()
	})
	t.Cleanup(p.close)
	if err := store.Load(t.Context(), p.Scheduler); err != nil {
		t.Fatal(err)
	}
	return p
}

// crash ends the process without another write or publish.
func (p *process) crash() {
	synctest.Wait()
	p.crashed.Store(true)
	p.close()
}

func (p *process) shutDown() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	p.Stop(ctx)
	p.Drain(ctx)
	p.close()
}

func record(key string, delay time.Duration) *Record {
	return &Record{Sender: &Sender{Subscription: "orders"}, Key: key, Endpoint: "up", Due: time.Now().Add(delay), Out: frame.Outgoing{Message: core.Message{Name: key}}}
}

// save stores r, and returns a channel for the result. A host would ack the original message on success.
func (p *process) save(r *Record) <-chan error {
	result := make(chan error, 1)
	p.Store().Save(r, func(_ string, err error) { result <- err })
	return result
}

// fakeJournal is the journal of a process.
type fakeJournal struct{ p *process }

func (d fakeJournal) Write(_ context.Context, b journaltype.JournalBatch) (ids []string, err error) {
	p, w := d.p, d.p.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.crashed.Load() || w.disk == diskDown || w.disk == diskFull && len(b.Add)+len(b.Reschedule) > 0 {
		return nil, errDisk
	}
	for _, e := range b.Add {
		r := w.find(e.Key)
		if r == nil {
			w.lastID++
			r = &row{id: strconv.Itoa(w.lastID), key: e.Key, endpoint: e.Copy.To.Endpoint, payload: e.Copy.Message.Payload, due: e.Due}
			r.name, r.purpose = e.Copy.Message.Name, uint8(e.Copy.Purpose)
			w.rows = append(w.rows, r)
		}
		ids = append(ids, r.id)
	}
	for _, e := range b.Reschedule {
		if r := w.find(e.Key); r != nil && r.id == e.ID {
			r.due, r.failures, r.reason, r.leased = e.Due, e.Failures, e.Reason, time.Time{}
		}
	}
	w.rows = slices.DeleteFunc(w.rows, func(r *row) bool { return slices.Contains(b.Remove, r.id) })
	if w.disk == diskUncertain {
		return nil, errDisk
	}
	return ids, nil
}

func (d fakeJournal) Claim(_ context.Context, c journaltype.JournalClaim) (records []journaltype.JournalEntry, err error) {
	p, w := d.p, d.p.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.crashed.Load() || w.disk == diskDown {
		return nil, errDisk
	}
	slices.SortStableFunc(w.rows, func(a, b *row) int { return a.due.Compare(b.due) })
	for _, r := range w.rows {
		if r.endpoint == c.Endpoint && !r.claimable().After(c.Now) && len(records) < c.Messages && c.Bytes > 0 {
			r.leased = c.Now.Add(c.Lease)
			c.Bytes -= int64(len(r.payload))
			out := frame.Outgoing{Message: core.Message{Name: r.name, Payload: r.payload}, Purpose: r.purpose}
			records = append(records, journaltype.JournalEntry{
				ID: r.id, Key: r.key, Copy: stored.CopyOf(r.endpoint, &out), Due: r.due, Failures: r.failures, Reason: r.reason,
			})
		}
	}
	return records, nil
}

func (d fakeJournal) Stats(context.Context) (stats []journaltype.JournalStats, err error) {
	p, w := d.p, d.p.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.crashed.Load() || w.disk == diskDown {
		return nil, errDisk
	}
	for _, r := range w.rows {
		i := slices.IndexFunc(stats, func(s journaltype.JournalStats) bool { return s.Endpoint == r.endpoint })
		if i < 0 {
			i, stats = len(stats), append(stats, journaltype.JournalStats{Endpoint: r.endpoint, NextDue: r.claimable()})
		}
		s := &stats[i]
		s.Parked += min(r.failures, 1)
		s.Waiting += 1 - min(r.failures, 1)
		if r.claimable().Before(s.NextDue) {
			s.NextDue = r.claimable()
		}
	}
	slices.SortFunc(stats, func(a, b journaltype.JournalStats) int { return cmp.Compare(a.Endpoint, b.Endpoint) })
	return stats, nil
}

// Send is the broker's side of the publish stream.
func (p *process) Send(f *frame.Publishes) error {
	var receipts []frame.Receipt
	w := p.world
	w.mu.Lock()
	for _, out := range f.Items {
		switch {
		case p.crashed.Load(), w.broker == brokerIsSilent:
		case w.broker == brokerRefuses:
			receipts = append(receipts, frame.Receipt{ID: out.ID, Status: frame.ReceiptRefused, Fault: &core.Fault{Code: core.FaultInvalid}})
		default:
			w.published = append(w.published, published{out.Message.Clone(), time.Now()})
			receipts = append(receipts, frame.Receipt{ID: out.ID, Status: frame.ReceiptConfirmed})
		}
	}
	w.mu.Unlock()
	select {
	case p.receipts <- receipts:
	case <-p.ended.Done():
	}
	return nil
}

func (p *process) Recv([]frame.Receipt) ([]frame.Receipt, error) {
	select {
	case receipts := <-p.receipts:
		return receipts, nil
	case <-p.ended.Done():
		return nil, p.ended.Err()
	}
}

func (*process) CloseSend() error { return nil }

// withProcess runs a test in a synctest bubble, with a new process and an empty journal.
func withProcess(t *testing.T, test func(t *testing.T, p *process)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, new(world).start(t)) })
}

// sameCounts compares two statuses, ignoring Endpoints.
func sameCounts(got, want Status) bool {
	got.Endpoints = nil
	return reflect.DeepEqual(got, want)
}
