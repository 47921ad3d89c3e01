// SPDX-License-Identifier: Apache-2.0

// Package workload is the work of the realistic, ordinary and production benchmarks. The programs under test
// share it, and report their progress to the benchmark as lines on standard output.
package workload

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"
)

// The parameters of the workload.
const (
	Size    = 512 // bytes of JSON
	Keys    = 1000
	Workers = 64
	Work    = 2 * time.Millisecond // the usual duration of a handler call, standing in for a database call
	// Failures is the usual share of messages that fail their first attempt.
	Failures = 0.05
)

// The lines of a program's output. The rate is measured between Warm and Measured.
const (
	Ready    = "ready"
	Warm     = "warm"     // a fifth of the messages have succeeded
	Measured = "measured" // four fifths have succeeded; after that, workers idle while the last retries wait
	Done     = "done"     // all have succeeded; followed by the median wait, the p99 wait and the out-of-order count
)

var errBusy = errors.New("the database is busy")

// Handler handles a fixed number of orders. It is safe for concurrent use.
type Handler struct {
	out      io.Writer
	n        int
	failures float64
	work     time.Duration
	slots    chan struct{} // a semaphore with one slot for each worker

	mu        sync.Mutex
	states    []state // indexed by order number
	customers [Keys]customer
	succeeded int
	overtakes int // the number of orders that succeeded after a later order of the same customer
	waits     []time.Duration
}

type state uint8

const (
	unseen state = iota
	failed
	succeeded
)

type customer struct {
	latest    int   // the highest order number that has succeeded for this customer
	recovered int64 // when the customer's latest retry succeeded, in Unix nanoseconds
}

// maxWaits keeps the recorded waits from adding much to the memory that is measured.
const maxWaits = 100_000

// NewHandler returns a handler that reports to out until n orders have succeeded. failures is the
// share of orders that fail their first attempt.
func NewHandler(n int, failures float64, out io.Writer) *Handler {
	return &Handler{out: out, n: n, failures: failures, work: Work, slots: make(chan struct{}, Workers), states: make([]state, n)}
}

// Handle sleeps in place of real work. It then fails the first attempt of some orders, and records the others' success.
func (h *Handler) Handle(o *Order) error {
	start := time.Now().UnixNano()
	time.Sleep(h.work)
	h.mu.Lock()
	defer h.mu.Unlock()
	for o.Number >= len(h.states) { // the backlog may be longer than n
		h.states = append(h.states, unseen)
	}
	s, c, n := &h.states[o.Number], &h.customers[o.Customer], h.n
	switch {
	case *s == succeeded: // a duplicate
		return nil
	case *s == failed:
		c.recovered = time.Now().UnixNano()
	case float64(mix(uint64(o.Number))) < h.failures*math.MaxUint64:
		*s = failed
		return errBusy
	case c.recovered < o.Sent && h.succeeded >= n/5 && len(h.waits) < maxWaits: // record the wait only if no retry of the same key delayed the order
		h.waits = append(h.waits, time.Duration(start-o.Sent))
	}
	if o.Number < c.latest {
		h.overtakes++
	}
	*s, c.latest = succeeded, max(c.latest, o.Number)
	h.succeeded++
	switch h.succeeded {
	case n / 5:
		h.report(Warm)
	case n - n/5:
		h.report(Measured)
	case n:
		h.report(Done, h.wait(50).Nanoseconds(), h.wait(99).Nanoseconds(), h.overtakes)
	}
	return nil
}

// SetWork sets how long [Handler.Handle] sleeps. The default is [Work]. It must be called before the first order.
func (h *Handler) SetWork(d time.Duration) { h.work = d }

// SetWorkers sets how many calls of [Handler.HandleInTurn] run at once. The default is [Workers].
// It must be called before the first of them.
func (h *Handler) SetWorkers(n int) { h.slots = make(chan struct{}, n) }

// HandleInTurn is like [Handler.Handle], but waits while all workers are busy. A library can
// then prefetch messages by running more goroutines than that.
func (h *Handler) HandleInTurn(o *Order) error {
	h.slots <- struct{}{}
	defer func() { <-h.slots }()
	return h.Handle(o)
}

// Ready reports that the program is subscribed.
func (h *Handler) Ready() { h.report(Ready) }

func (h *Handler) wait(percentile int) time.Duration {
	if len(h.waits) == 0 {
		return 0
	}
	slices.Sort(h.waits)
	return h.waits[len(h.waits)*percentile/100]
}

func (h *Handler) report(line ...any) {
	_, _ = fmt.Fprintln(h.out, line...) // a missing line fails the benchmark
}
