// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// There is one subscription for each row of the order table in docs/reference/guarantees.md.
const (
	oneWorkerFlow flow = "one-worker"
	byKeyFlow     flow = "by-key"
	keepOrderFlow flow = "keep-order"
	keyFuncFlow   flow = "key-func" // KeepOrder with ByKeyFunc
)

var everydayFlows = []flow{oneWorkerFlow, byKeyFlow, keepOrderFlow, keyFuncFlow}

const (
	// crawlTime is how long a slowed-down replica takes to handle a backlog. hurrySignal restores full speed.
	crawlTime   = 2 * time.Minute
	hurrySignal = syscall.SIGUSR1
)

func (f flow) workers() int {
	if f == oneWorkerFlow {
		return 1
	}
	return orderedWorkers
}

func (f flow) rules() []host.Rule {
	workers := host.Workers(f.workers())
	switch f {
	case byKeyFlow:
		return []host.Rule{workers, host.ByKey(), host.AllowReordering()}
	case keepOrderFlow:
		return []host.Rule{workers, host.ByKey(), host.KeepOrder()}
	case keyFuncFlow:
		key := func(m core.Message) string { return m.Headers.Value(keyHeader) }
		return []host.Rule{workers, host.ByKeyFunc(key), host.KeepOrder()}
	default:
		return nil
	}
}

// everydayJob holds the replica settings that only TestGuaranteesHoldThroughEverydayFaults uses.
type everydayJob struct {
	Fault    string
	Budget   int64
	Settings object
	Sources  map[flow]source
	Uplink   *uplinkJob // nil unless the service forwards to an uplink
}

func (c child) runEveryday(log *slog.Logger) error {
	hurry, stop := signal.NotifyContext(context.Background(), hurrySignal)
	defer stop()
	register := func(h *host.Host) { c.registerEveryday(h, hurry.Done()) }
	options := []host.Option{host.WithMemoryBudget(c.Everyday.Budget)}
	return runUntilSIGTERM(service.Service{Name: serviceName, Journal: c.Journal, Logger: log, Options: options, Register: register})
}

func (c child) registerEveryday(h *host.Host, hurry <-chan struct{}) {
	j := c.Everyday
	fault := everydayFaults[slices.IndexFunc(everydayFaults, func(f everydayFault) bool { return f.name == j.Fault })]
	e := h.Endpoint(endpointName, c.Plugin, j.Settings)
	var uplink *host.Endpoint
	if j.Uplink != nil {
		uplink = h.Endpoint("uplink", j.Uplink.Plugin, object{"url": j.Uplink.URL})
	}
	for f, s := range j.Sources {
		sub := e.Subscription(s.Topic, host.Options(s.Options))
		handler := &faultyHandler{child: c, flow: f, fault: fault, host: h, sub: sub, hurry: hurry}
		rules := slices.Concat(f.rules(), fault.rules)
		if uplink != nil {
			to := uplink.To(string(f) + "/{header:" + keyHeader + "}")
			rules = append(rules, host.Forward(to, host.ForwardByTemplate()))
		}
		host.Handle(sub, c.reporting(f, handler.handle), rules...)
	}
	go c.watchHealth(h)
}

// faultyHandler is the handler of one subscription. It starts most faults itself, because the backlog
// would be finished before the test process could inject one.
type faultyHandler struct {
	child
	flow  flow
	fault everydayFault
	host  *host.Host
	sub   *host.Subscription
	hurry <-chan struct{}

	runs    atomic.Int64
	lastRun atomic.Pointer[time.Time]
	failing atomic.Bool
	hanging sync.RWMutex
}

func (h *faultyHandler) handle(ctx context.Context, m *host.Message[update]) error {
	if h.isProbe() {
		h.send(report{Step: &step{Flow: h.flow, Update: m.Value, Kind: history.Probed}})
	}
	if err := h.fault.handle(h, int(h.runs.Add(1))); err != nil {
		return err
	}
	return ctx.Err()
}

// isProbe reports whether this handler call is a circuit breaker's probe. A normal call can start just as the
// circuit opens, so a call counts as a probe only if the previous call was at least a second ago.
func (h *faultyHandler) isProbe() bool {
	last := h.lastRun.Swap(new(time.Now()))
	if last == nil || time.Since(*last) < time.Second {
		return false
	}
	return slices.ContainsFunc(h.host.Health().Endpoints[0].Subscriptions, func(s host.SubscriptionHealth) bool {
		return s.Name == h.sub.Name() && s.State == host.SubscriptionTripped
	})
}

func (h *faultyHandler) reportHealed() {
	h.send(report{Step: &step{Flow: h.flow, Kind: history.Healed}})
}

// hang blocks all workers for stallTime on two occasions, as a locked database table would.
func (h *faultyHandler) hang(run int) error {
	if run == warmUp || run == warmUp+everydayKeys {
		h.hanging.Lock()
		time.Sleep(stallTime)
		h.reportHealed()
		h.hanging.Unlock()
	}
	h.hanging.RLock()
	defer h.hanging.RUnlock()
	return nil
}

func (h *faultyHandler) pause(run int) error {
	if run == warmUp {
		h.sub.Pause()
		time.AfterFunc(stallTime, func() {
			h.reportHealed()
			h.sub.Resume()
		})
	}
	return nil
}

// fail starts an outage while the prefetch window is still small, so that probes must be fetched from the broker.
func (h *faultyHandler) fail(run int) error {
	if run == circuitResults {
		h.failing.Store(true)
		time.AfterFunc(outageTime, func() {
			h.reportHealed()
			h.failing.Store(false)
		})
	}
	if h.failing.Load() {
		return errors.New("the dependency is down")
	}
	return nil
}

// timeLimit starts a timer, which reports the end of the fault when the rate-limited backlog should be finished.
func (h *faultyHandler) timeLimit(run int) error {
	if run == 1 {
		time.AfterFunc(limitedTime, h.reportHealed)
	}
	return nil
}

// crawl slows the handler so that the backlog outlasts a fault that the test injects. The delay is
// random, or all workers would ack together and the fault might find no ack in flight.
func (h *faultyHandler) crawl(int) error {
	mean := crawlTime * time.Duration(h.flow.workers()) / backlog
	select {
	case <-time.After(rand.N(2 * mean)):
	case <-h.hurry:
	}
	return nil
}
