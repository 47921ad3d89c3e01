// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// A failed journal call still counts as waiting for one of these periods. Each is longer than the delay
// before the call is retried.
const (
	repeatedSoon   = 10 * time.Second
	repeatedInbox  = 45 * time.Second // an inbox call is retried only after a snooze
	repeatedExpiry = 90 * time.Second
)

// calls records the progress of a host's calls to its journal, by kind. A journal can fail one
// kind and serve the others, for example if it is read-only or a table is locked.
type calls struct {
	writeLocal, claimLocal, readLocal, lookUpKeys *call
	writeCopies, claimCopies, readCopies          *call
	writeNamed, claimNamed, readNamed             *call
	findReplays, readReplay, recordReplay, expire *call
	readOutbox, settleOutbox                      *call
	beginInbox, commitInbox                       *call
	takeTokens                                    *call
	readMarks, writeMark                          *call

	all []*call // every kind of call, in reporting order

	mu      sync.Mutex
	relayed map[string]uint64 // messages that this host has removed from the outbox, by endpoint
}

func newCalls() *calls {
	c := &calls{relayed: make(map[string]uint64)}
	add := func(what string, repeated time.Duration) *call {
		c.all = append(c.all, &call{what: what, repeated: repeated})
		return c.all[len(c.all)-1]
	}
	c.writeLocal = add("write local retries", repeatedSoon)
	c.writeCopies = add("write retries and dead letters", repeatedSoon)
	c.writeNamed = add("store or cancel scheduled messages", repeatedSoon)
	c.lookUpKeys = add("look up ordering keys", repeatedSoon)
	c.takeTokens = add("query a shared rate limit", repeatedSoon)
	c.beginInbox = add("begin an inbox transaction", repeatedInbox)
	c.commitInbox = add("commit an inbox transaction", repeatedInbox)
	c.settleOutbox = add("remove published messages from the outbox", repeatedSoon)
	c.readOutbox = add("read the outbox", repeatedSoon)
	c.claimLocal = add("claim local retries", repeatedSoon)
	c.claimCopies = add("claim stored retries", repeatedSoon)
	c.claimNamed = add("claim scheduled messages", repeatedSoon)
	c.readLocal = add("read local retries", repeatedSoon)
	c.readCopies = add("read stored retries", repeatedSoon)
	c.readNamed = add("read scheduled messages", repeatedSoon)
	c.writeMark = add("write a crash mark", repeatedSoon)
	c.readMarks = add("read crash marks", repeatedSoon)
	c.recordReplay = add("record the results of a replay", repeatedSoon)
	c.readReplay = add("read the dead letters of a replay", repeatedSoon)
	c.findReplays = add("start or continue replays", repeatedSoon)
	c.expire = add("delete expired dead letters", repeatedExpiry)
	return c
}

func (c *calls) addRelayed(done []stored.Outgoing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range done {
		c.relayed[done[i].Copy.To.Endpoint]++
	}
}

func (c *calls) relayedTo(endpoint string) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.relayed[endpoint]
}

// call is one kind of journal call.
type call struct {
	what     string
	repeated time.Duration

	mu        sync.Mutex
	running   int
	succeeded uint64
	err       error // the result of the latest call
	failed    time.Time
}

// do calls f and records its result.
func (c *call) do(f func() error) error {
	c.begin()
	err := f()
	c.end(err)
	return err
}

// query is like do, for a call that has a result.
func query[T any](c *call, f func() (T, error)) (T, error) {
	c.begin()
	result, err := f()
	c.end(err)
	return result, err
}

func (c *call) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running++
}

func (c *call) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running--
	switch {
	case err == nil:
		c.succeeded++
		c.err = nil
	case !errors.Is(err, context.Canceled): // a cancelled call is not the journal's failure
		c.err, c.failed = err, time.Now()
	}
}

// sample returns a stall.Wait if a call is running, or has failed and will soon be retried.
func (c *call) sample() (w stall.Wait, waits bool) {
	c.mu.Lock()
	running, succeeded, err := c.running, c.succeeded, c.err
	if time.Since(c.failed) >= c.repeated && running == 0 {
		c.err, err = nil, nil
	}
	c.mu.Unlock()
	if running == 0 && err == nil {
		return w, false
	}
	if err == nil {
		err = errNoAnswer
	}
	w = stall.Wait{Check: c.what, Progress: succeeded, For: stall.Journal, Reason: "cannot " + c.what, Err: err}
	if errors.Is(err, shared.ErrPoolFull) {
		w.For = stall.Pool
	}
	return w, true
}

var errNoAnswer = errors.New("the journal does not answer")
