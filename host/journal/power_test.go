// SPDX-License-Identifier: Apache-2.0

package journal_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func openIn(t *testing.T, dir string) *journal.Journal {
	t.Helper()
	j, err := journal.Open(filepath.Join(dir, "retries.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.Close() })
	return j
}

func TestKeyEndsOnItsNewestValueAfterAPowerCut(t *testing.T) {
	broker := hosttest.NewBroker()
	broker.Source("prices", hosttest.Session())
	var failed bool
	var written []string
	start := func(dir string) *hosttest.Service {
		h := host.New(host.WithJournal(openIn(t, dir)), broker.Replace(), hosttest.Logger(t))
		prices := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil).Subscription("prices")
		host.Handle(prices, func(_ context.Context, m *host.Message[[]byte]) error {
			if !failed {
				failed = true
				return host.RetryAfter(time.Millisecond, errors.New("the database is busy"))
			}
			written = append(written, string(m.Value))
			return nil
		}, host.ByKey(), host.KeepOrder())
		return hosttest.Start(t, h)
	}

	d := newDisk(t)
	service := start(d.dir)
	for _, price := range []string{"old", "new"} { // the old price goes through the journal, and the new one bypasses it
		broker.Deliver("prices", hosttest.Text(price).With("partition-key", "bread"))
		service.Wait()
	}
	afterCut := d.cutPower()
	service.Stop()
	start(afterCut).Wait()

	if want := []string{"old", "new"}; !slices.Equal(written, want) {
		t.Errorf("got writes %q, want %q", written, want)
	}
}

// powerCuts open an empty journal of each kind. The function cut returns that journal after a power cut.
var powerCuts = map[string]func(*testing.T) (j durable.Single, cut func() durable.Single){
	"sqlite": func(t *testing.T) (durable.Single, func() durable.Single) {
		d := newDisk(t)
		return openIn(t, d.dir), func() durable.Single { return openIn(t, d.cutPower()) }
	},
	"memjournal": func(*testing.T) (durable.Single, func() durable.Single) {
		db := memjournal.New()
		j := db.Open("before", nil)
		return j.Alone(), func() durable.Single {
			j.Kill()
			db.CutPower()
			return db.Open("after", nil).Alone()
		}
	},
}

// filled is a journal with a copy, a dead letter, a named message and some local retries.
type filled struct {
	durable.Single
	t      *testing.T
	now    time.Time
	ids    map[string]string // of the local retries, by payload
	copyID string
}

func fill(t *testing.T, j durable.Single) *filled {
	f := &filled{Single: j, t: t, now: time.Now(), ids: make(map[string]string)}
	f.writeLocal(localretry.Batch{Add: []localretry.Entry{
		f.retry("s", "", "keyless"),
		f.retry("s", "a", "a1"),
		f.retry("s", "b", "b1"),
		f.retry("s", "b", "b2"),
		f.retry("s", "b", "b3"),
		f.retry("other", "a", "a1 of another subscription"),
		f.retry("witness", "", "witness"),
	}})
	f.copyID = f.write(host.JournalBatch{Add: []host.JournalEntry{f.copy()}, DeadLetters: []dlq.Letter{{Time: f.now}}})[0]
	f.schedule("timer", &stored.Outgoing{Copy: f.copy().Copy, Due: f.now})
	for _, e := range slices.Concat(f.claimLocal("s"), f.claimLocal("witness")) {
		f.ids[string(e.Message.Payload)] = e.ID
	}
	return f
}

func (f *filled) check(_ any, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *filled) retry(subscription, orderKey, payload string) localretry.Entry {
	return localretry.Entry{Endpoint: "bus", Subscription: subscription, OrderKey: orderKey, Due: f.now, Message: core.Message{Payload: []byte(payload)}}
}

func (f *filled) copy() host.JournalEntry {
	return host.JournalEntry{Copy: host.Copy{To: core.Destination{Endpoint: "bus"}}, Due: f.now}
}

func (f *filled) claimOf(endpoint string) host.JournalClaim {
	return host.JournalClaim{Endpoint: endpoint, Now: f.now, Lease: time.Hour, Messages: 1, Bytes: 1}
}

func (f *filled) write(b host.JournalBatch) []string {
	ids, err := f.Write(f.t.Context(), b)
	f.check(ids, err)
	return ids
}

func (f *filled) writeLocal(b localretry.Batch) { f.check(nil, f.WriteLocal(f.t.Context(), b)) }

func (f *filled) remove(payloads ...string) {
	var b localretry.Batch
	for _, payload := range payloads {
		b.Remove = append(b.Remove, f.ids[payload])
	}
	f.writeLocal(b)
}

func (f *filled) claimLocal(subscription string) []localretry.Entry {
	c := localretry.Claim{Endpoint: "bus", Subscription: subscription, Now: f.now, Messages: 10, Followers: 10, Bytes: 1 << 20}
	entries, err := f.ClaimLocal(f.t.Context(), c)
	f.check(entries, err)
	return entries
}

func (f *filled) schedule(name string, m *stored.Outgoing) {
	f.check(f.Schedule().Write(f.t.Context(), []schedule.Change{{Name: name, Message: m}}))
}

// Before each write, the test removes a witness entry without a sync. The witness returns after the power
// cut, unless the write has synced. The simulation relies on package memjournal to behave like SQLite here.
func TestWritesAreSyncedOnlyIfAPowerCutMustNotUndoThem(t *testing.T) {
	ctx := t.Context()
	for _, test := range []struct {
		name   string
		synced bool
		write  func(f *filled)
	}{
		{"remove the only retry of a key", true, func(f *filled) { f.remove("keyless", "a1") }},
		{"remove all retries of a key", true, func(f *filled) { f.remove("b1", "b2", "b3") }},
		{"remove the earlier retries of a key", false, func(f *filled) { f.remove("b1", "b2") }},
		{"remove a retry without a key", false, func(f *filled) { f.remove("keyless") }},
		{"release a retry", false, func(f *filled) { f.writeLocal(localretry.Batch{Release: []string{f.ids["a1"]}}) }},
		{"claim a retry", false, func(f *filled) { f.claimLocal("other") }},
		{"add a retry", true, func(f *filled) { f.writeLocal(localretry.Batch{Add: []localretry.Entry{f.retry("s", "", "")}}) }},
		{"reschedule a retry", true, func(f *filled) {
			f.writeLocal(localretry.Batch{Reschedule: []localretry.Entry{{ID: f.ids["keyless"], Due: f.now}}})
		}},
		{"dead-letter a retry", true, func(f *filled) {
			f.writeLocal(localretry.Batch{DeadLetters: []localretry.DeadLetter{{Replaces: f.ids["keyless"]}}})
		}},
		{"expire a dead letter", true, func(f *filled) { f.check(f.ExpireDeadLetters(ctx, f.now.Add(time.Hour))) }},
		{"expire nothing", false, func(f *filled) { f.check(f.ExpireDeadLetters(ctx, f.now.Add(-time.Hour))) }},
		{"add a copy", true, func(f *filled) { f.write(host.JournalBatch{Add: []host.JournalEntry{f.copy()}}) }},
		{"claim a copy", false, func(f *filled) { f.check(f.Claim(ctx, f.claimOf("bus"))) }},
		{"remove a copy", true, func(f *filled) { f.write(host.JournalBatch{Remove: []string{f.copyID}}) }},
		{"schedule a name", true, func(f *filled) { f.schedule("other", &stored.Outgoing{Due: f.now}) }},
		{"cancel a name", true, func(f *filled) { f.schedule("timer", nil) }},
		{"cancel an unknown name", false, func(f *filled) { f.schedule("other", nil) }},
		{"claim a name", true, func(f *filled) { f.check(f.Schedule().Claim(ctx, f.claimOf("bus"))) }},
		{"claim no name", false, func(f *filled) { f.check(f.Schedule().Claim(ctx, f.claimOf("other"))) }},
		{"set a crash mark", false, func(f *filled) { f.check(nil, f.SetCrashMark(ctx, "suspect", 1)) }},
	} {
		for kind, open := range powerCuts {
			t.Run(test.name+"/"+kind, func(t *testing.T) {
				j, cut := open(t)
				f := fill(t, j)
				f.remove("witness")
				test.write(f)
				f.Single = cut()
				if synced := len(f.claimLocal("witness")) == 0; synced != test.synced {
					t.Errorf("got synced = %v, want %v", synced, test.synced)
				}
			})
		}
	}
}
