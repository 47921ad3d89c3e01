// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// groupAttempts is an attempt limit so high that the injected faults cannot dead-letter a message.
const groupAttempts = 20

// A groupFault applies one fault to a group, or to the given instance of it.
type groupFault func(*group, *instance)

// groupPlan describes a consumer group test: the number of instances and the faults to inject.
type groupPlan struct {
	name   string
	size   int
	faults []groupFault
}

var memberFaults = []groupFault{
	func(g *group, in *instance) { g.leave(in, syscall.SIGINT); g.awaitProgress(); g.join(in) },
	func(g *group, in *instance) { g.leave(in, syscall.SIGKILL); g.join(in) },
	(*group).killPlugin,
}

var consumerGroup = groupPlan{name: "group", size: 3, faults: append(memberFaults, func(g *group, _ *instance) { g.restartBroker() })}

// group runs a test with one or more instances of the service, each with its own journal.
type group struct {
	*round
	plan   groupPlan
	broker server // nil unless the plan has a fault that kills the broker
}

// server is a broker that keeps its address and its data through a restart.
type server interface {
	ShutDown(testing.TB)
	Stop() // kills the server
	Start(testing.TB)
}

type instance struct {
	service   service
	host      *os.Process
	pluginPID int
	exited    chan error
}

// testGroup injects each of the plan's faults once per round, in random order. Long runs have more rounds.
func (s *suite) testGroup(t *testing.T, plan groupPlan, broker server) {
	random := rand.New(rand.NewPCG(*seed, 0))
	for i := range 1 + (*faultRounds+len(plan.faults)-1)/len(plan.faults) {
		m := s.allowed([]mode{viaBroker, {Name: "no-journal", NoJournal: true}, local}[i%3])
		config := service{Mode: m, Workload: retried, MaxAttempts: groupAttempts, Victim: core.PartySourcePlugin}
		t.Run(fmt.Sprintf("%s-%d-%s", plan.name, i, m.Name), func(t *testing.T) {
			s.runRound(t, config, func(r *round) { (&group{r, plan, broker}).run(random) })
		})
	}
}

func (g *group) run(random *rand.Rand) {
	for stage := range g.guarantees {
		g.guarantees[stage] = core.Guarantee{MayDuplicate: true}
	}
	instances := make([]*instance, g.plan.size)
	for i := range instances {
		instances[i] = &instance{service: g.service}
		instances[i].service.Dir = filepath.Join(g.service.Dir, fmt.Sprint(i))
		check(g.t, os.Mkdir(instances[i].service.Dir, 0o700))
	}
	g.join(instances[0])
	g.startPeer()
	stopLoad := g.startLoad()
	for _, in := range instances[1:] {
		g.awaitProgress()
		g.join(in)
	}
	for _, i := range random.Perm(len(g.plan.faults)) {
		g.awaitProgress()
		g.plan.faults[i](g, instances[random.IntN(g.plan.size)])
		g.locked(func() { g.kills++ })
	}
	g.awaitProgress()
	stopLoad()
	g.await("all messages to finish", g.complete)
	for _, in := range instances {
		g.leave(in, syscall.SIGINT)
	}
}

// startLoad sends from several goroutines, so that messages are in flight during every fault.
// The returned function waits for the last receipts.
func (g *group) startLoad() (stop func()) {
	const senders = 8
	stopped, finished := make(chan struct{}), make(chan struct{}, senders)
	g.locked(func() { g.loading = true })
	for range senders {
		g.tasks.Go(func() {
			defer func() { finished <- struct{}{} }()
			for g.ctx.Err() == nil {
				select {
				case <-stopped:
					return
				case <-time.After(g.sendPause()):
					var full bool
					g.locked(func() { full = g.queueIsFull() })
					if !full {
						g.send(false)
					}
				}
			}
		})
	}
	return func() {
		close(stopped)
		for range senders {
			<-finished
		}
		g.locked(func() { g.loading = false })
	}
}

// sendPause returns the time between a sender's messages. The load slows down while the service is
// far behind. Otherwise a slow machine would get more work, and might never catch up.
func (g *group) sendPause() time.Duration {
	var backlog int
	g.locked(func() { backlog = len(g.messages) - g.newest })
	if backlog > 8*window {
		return 500 * time.Millisecond
	}
	return 10 * time.Millisecond
}

// queueIsFull reports whether the load must wait, to stay within the broker's queue limit. Half of
// the queue is left for duplicates. The caller holds the lock.
func (g *group) queueIsFull() bool {
	limit := g.service.Source.queueLimit
	return limit > 0 && len(g.messages)-g.finishedTotal >= limit/2
}

// awaitProgress waits until a message sent after this call has reached a handler.
func (g *group) awaitProgress() {
	g.t.Helper()
	var next int
	g.locked(func() { next = len(g.messages) + window })
	g.await("a new message to arrive", func() bool { return g.newest >= next })
}

// join starts an instance. The ledger tracks only the latest process, so instances must start one at a time.
func (g *group) join(in *instance) {
	g.t.Helper()
	exited := make(chan error, 1)
	g.locked(func() { g.ready = false })
	g.tasks.Go(func() {
		defer childproc.Pin()()
		exited <- g.runProcess(in.service)
	})
	g.await("an instance to start", func() bool { return g.ready || len(exited) > 0 })
	if len(exited) > 0 {
		g.t.Fatalf("an instance exited at startup: %v", <-exited)
	}
	g.locked(func() { in.host, in.pluginPID, in.exited = g.process, g.victimPID, exited })
}

func (g *group) leave(in *instance, signal syscall.Signal) {
	g.t.Helper()
	g.locked(func() { g.addFault(history.Note, in.host.Pid, signal.String()) })
	check(g.t, in.host.Signal(signal))
	g.await("an instance to exit", func() bool { return len(in.exited) > 0 })
	err := <-in.exited
	if signal != syscall.SIGKILL {
		check(g.t, err)
	}
}

func (g *group) killPlugin(in *instance) {
	g.t.Helper()
	g.locked(func() {
		g.up = false
		g.addFault(history.Note, in.host.Pid, "plugin killed")
	})
	check(g.t, syscall.Kill(in.pluginPID, syscall.SIGKILL))
	g.await("the plugin to restart", func() bool { in.pluginPID = g.victimPID; return g.up })
}

// restartBroker shuts the broker down, and later kills it. The shutdown comes first, because
// RabbitMQ can lose a quorum queue if it is killed just after creating it.
func (g *group) restartBroker() {
	g.t.Helper()
	g.locked(func() { g.addFault(history.Note, 0, "broker shut down") })
	g.broker.ShutDown(g.t)
	g.broker.Start(g.t)
	g.awaitProgress()
	g.locked(func() { g.addFault(history.Note, 0, "broker killed") })
	g.broker.Stop()
	g.broker.Start(g.t)
}
