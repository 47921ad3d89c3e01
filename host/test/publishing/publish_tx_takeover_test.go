// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

// cutRelay is a transport whose network can be partitioned. Like a socket, it then buffers publishes, and
// sends them when the partition heals.
type cutRelay struct {
	*rig.Queues
	pluginapi.Conn
	abortHangs bool
	timesOut   bool // a buffered publish gets an unknown receipt at once
	noJournal  rig.Blocker

	mu         sync.Mutex
	cut        bool
	kept       []func(arrives bool)
	aborts     int
	reportLink func(pluginapi.LinkState)
}

func (c *cutRelay) Configure(pluginapi.Settings) (pluginapi.Endpoint, error) { return c, nil }

func (c *cutRelay) Connect(ctx context.Context, resume []byte) (_ pluginapi.Conn, err error) {
	c.Conn, err = c.Queues.Connect(ctx, resume)
	return c, err
}

func (c *cutRelay) Describe() pluginapi.Spec {
	spec := c.Queues.Describe()
	spec.LinkStates = true
	return spec
}

func (c *cutRelay) ReportLink(report func(pluginapi.LinkState)) { c.reportLink = report }

func (c *cutRelay) Publish(ctx context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.cut {
		c.Conn.Publish(ctx, msgs, done)
		return
	}
	for i := range msgs {
		m := msgs[i].Message.Clone()
		giveUp := sync.OnceFunc(func() { done(i, pluginapi.Unknown(&core.Fault{Code: core.FaultTimeout, Transient: true})) })
		if c.timesOut {
			giveUp()
		}
		c.kept = append(c.kept, func(arrives bool) {
			if arrives {
				c.Take(m, nil)
			}
			giveUp()
		})
	}
}

func (c *cutRelay) AbortPublishes(ctx context.Context) error {
	if c.abortHangs {
		<-ctx.Done()
		return ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.aborts++
	c.flush(false)
	return nil
}

func (c *cutRelay) flush(arrive bool) {
	for _, end := range c.kept {
		end(arrive)
	}
	c.kept = nil
}

func (c *cutRelay) setCut(cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut = cut
	c.flush(true)
}

// start runs a replica, and publishes the message "0" so that this replica becomes the outbox relay.
func (c *cutRelay) start(t *testing.T, db *memjournal.Database) {
	s := rig.NewService(t, host.WithJournal(db.Open("old", c.noJournal.Failing(rig.AnyCall, errors.New("cut off")))))
	s.Endpoint("out", host.Plugin{Name: "queues", InProcess: c}, nil)
	s.Serve(t)
	rig.Outbox{T: t, DB: db}.Commit(rig.Dest("out", "events"), "0")
	time.Sleep(2500 * time.Millisecond)
}

func startRelay(t *testing.T, db *memjournal.Database, q *rig.Queues, options ...host.Option) *rig.Service {
	s := rig.NewService(t, append(options, host.WithJournal(db.Open("new", nil)))...)
	rig.Attach(s.Host, "out", q)
	s.Serve(t)
	return s
}

func arrivals(q *rig.Queues, name string) string { return strings.Join(q.Texts(name), " ") }

func TestOldRelayAbortsItsPublishesBeforeATakeover(t *testing.T) {
	for name, c := range map[string]struct {
		timesOut, abortHangs, losesLease bool
		takeover                         time.Duration
		want                             string
	}{
		"link goes down":             {takeover: 3 * time.Second, want: "0 1 2"},
		"publish has timed out":      {timesOut: true, takeover: 3 * time.Second, want: "0 1 2"},
		"lease expires":              {losesLease: true, takeover: 13 * time.Second, want: "0 1 2"},
		"plugin never ends an abort": {abortHangs: true, takeover: 11 * time.Second, want: "0 1 2 1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db, q := memjournal.New(), rig.NewQueues()
				old := &cutRelay{Queues: q, timesOut: c.timesOut, abortHangs: c.abortHangs}
				old.start(t, db)
				startRelay(t, db, q)
				old.setCut(true)
				rig.Outbox{T: t, DB: db}.Commit(rig.Dest("out", "events"), "1", "2")
				time.Sleep(2 * time.Second)
				old.noJournal.Store(c.losesLease)
				old.reportLink(pluginapi.LinkState{Up: c.losesLease})
				time.Sleep(c.takeover)
				if got := arrivals(q, "events"); got != "0 1 2" {
					t.Errorf("got %q during the partition, want all messages", got)
				}

				old.setCut(false)
				old.noJournal.Store(false)
				old.reportLink(pluginapi.LinkState{Up: true})
				time.Sleep(10 * time.Second)
				if got := arrivals(q, "events"); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestRelayAbortsNothingWithoutAnUnconfirmedPublishOrAnotherReplica(t *testing.T) {
	for _, alone := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			db, q := memjournal.New(), rig.NewQueues()
			old := &cutRelay{Queues: q}
			old.start(t, db)
			old.setCut(true)
			if alone {
				rig.Outbox{T: t, DB: db}.Commit(rig.Dest("out", "events"), "1")
			} else {
				startRelay(t, db, q)
			}
			time.Sleep(2 * time.Second)
			old.reportLink(pluginapi.LinkState{})
			time.Sleep(15 * time.Second)
			old.setCut(false)
			if old.aborts > 0 {
				t.Errorf("got %d aborts with alone = %t, want none", old.aborts, alone)
			}
		})
	}
}

func TestOldRelayDeletesNoMessageThatTheNextOneIsRepeating(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, q := memjournal.New(), rig.NewQueues()
		old := &cutRelay{Queues: q}
		var full atomic.Bool
		cutOff := sync.OnceFunc(func() {
			old.noJournal.Store(true)
			full.Store(true)
		})
		q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
			if string(m.Message.Payload) != "2" {
				return nil
			}
			if full.Load() {
				return new(pluginapi.Refused(&core.Fault{Code: core.FaultExhausted}))
			}
			cutOff()
			return nil
		}
		old.start(t, db)
		startRelay(t, db, q)
		synctest.Wait()
		rig.Outbox{T: t, DB: db}.Commit(rig.Dest("out", "events"), "1", "2")
		time.Sleep(15 * time.Second)
		old.noJournal.Store(false)
		time.Sleep(5 * time.Second)
		full.Store(false)
		time.Sleep(10 * time.Second)
		if got, want := arrivals(q, "events"), "0 1 2 1 2"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
