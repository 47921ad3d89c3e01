// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// named runs the components for messages that are scheduled by name. A nil named does nothing.
type named struct {
	r       *Runtime
	writer  *schedule.Writer
	watch   *schedule.Watch
	counter *counter[namedCounts]
	orphans *lograte.Orphans // used only by the counter's goroutine
}

type namedCounts struct{ waiting, orphaned int }

// newNamed creates the components for named messages. They call wake when messages are due.
func newNamed(r *Runtime, wake func()) *named {
	store := r.o.Journal.parts.Named
	n := &named{r: r}
	n.watch = schedule.NewWatch(schedule.WatchOptions{Store: store, CanPublish: r.canPublish, Wake: wake})
	n.writer = schedule.NewWriter(store, n.watch.Expect)
	n.counter = newCounter(n.count, batch.Timeout, time.Minute)
	n.orphans = lograte.NewOrphans(r.o.Log, "journal holds scheduled messages for an endpoint that is not configured; they are kept",
		"if it was renamed, run longshore retries move; otherwise add it again, or run longshore scheduled cancel")
	return n
}

func (n *named) count(ctx context.Context) (counts namedCounts, err error) {
	j := &n.r.o.Journal
	byEndpoint, err := j.parts.Named.Count(ctx)
	if err != nil {
		return counts, err
	}
	orphans := make(lograte.OrphanCounts)
	for endpoint, count := range byEndpoint {
		if n.r.configured(endpoint) || j.IsShared() && hasEndpoint(j.parts.Shared.View(), endpoint) {
			counts.waiting += count
		} else {
			counts.orphaned += count
			orphans[core.Destination{Endpoint: endpoint}] = count
		}
	}
	n.orphans.Update(orphans)
	return counts, nil
}

func (n *named) counts() namedCounts {
	if n == nil {
		return namedCounts{}
	}
	return n.counter.latest()
}

func (n *named) start() {
	if n != nil {
		n.writer.Start()
		n.watch.Start(slices.Sorted(maps.Keys(n.r.endpoints)))
		n.counter.startAfter(0) // in the background, because the count may read millions of rows
	}
}

func (n *named) busy() bool { return n != nil && n.watch.Busy() }

// stuck calls schedule.Watch.Stuck.
func (n *named) stuck() time.Time {
	if n == nil {
		return time.Time{}
	}
	return n.watch.Stuck()
}

func (n *named) close(ctx context.Context) {
	if n != nil {
		n.writer.Close(ctx)
		n.watch.Close(ctx)
	}
}

func (n *named) stopCounting(ctx context.Context) {
	if n != nil {
		n.counter.close(ctx)
	}
}

// ChangeSchedule calls schedule.Writer.Begin. The journal must keep named messages.
func (r *Runtime) ChangeSchedule(ctx context.Context, changes ...schedule.Change) *schedule.Pending {
	return r.named.writer.Begin(ctx, changes...)
}

// Expect records that this host has added a message to the outbox, or has scheduled one by name.
func (r *Runtime) Expect(m *stored.Outgoing) {
	if m.Name != "" {
		r.named.watch.Expect(m.Due)
	} else {
		r.relay.Expect()
	}
}

// namedDelayer is a publish.Delayer that also stores named messages.
type namedDelayer struct {
	publish.Delayer
	named    *named
	endpoint string
}

func (d namedDelayer) Store(out frame.Outgoing, retains core.Retention, done func(frame.Receipt)) {
	if out.ScheduleName() == "" {
		d.Delayer.Store(out, retains, done)
		return
	}
	m := stored.NewOutgoing(d.endpoint, &out)
	d.named.writer.Submit(schedule.Change{Name: m.Name, Message: &m}, func(_ bool, err error) { done(namedReceipt(err)) })
}

func namedReceipt(err error) frame.Receipt {
	failed, ok := errors.AsType[*schedule.WriteError](err)
	if !ok {
		return frame.Receipt{Status: frame.ReceiptConfirmed}
	}
	status := frame.ReceiptRefused
	if failed.MaybeApplied {
		status = frame.ReceiptUnknown
	}
	return frame.Receipt{Status: status, Fault: &core.Fault{
		Code: core.FaultUnavailable, Transient: true, Message: "store scheduled message in the journal: " + err.Error(),
	}}
}
