// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
)

// fewMessages is enough to occupy every worker several times.
const fewMessages = 5 * workers

// testScenarios runs the fixed sequences of crashes that apply to the transport.
func (s *suite) testScenarios(t *testing.T) {
	on := func(transports ...string) bool { return slices.Contains(transports, s.transport) }
	run := func(name string, m mode, w workload, maxAttempts int, test func(*round)) {
		s.run(t, name, service{Mode: m, Workload: w, MaxAttempts: maxAttempts, Victim: core.PartyHost}, test)
	}
	run("BurstOfLocalRetriesIsNotLost", local, postponedOnce, 3, testBurst)
	if on("Pipe", "ZeroMQ", "MQTT") { // the other transports do not retry with copies
		run("BurstOfCopiesIsNotLost", viaBroker, postponedOnce, 3, testBurst)
	}
	run("AttemptLimitHoldsAcrossRestarts", local, postponedThrice, 3, testAttemptLimit)
	if on("File", "MQTT", "Pulsar", "NATS", "RabbitMQ", "Kafka", "PostgresQueue", "SQS") { // the other transports do not redeliver
		run("CrashingMessageIsDeadLetteredAlone", viaBroker, succeeding, 3, testCrashingMessage)
	}
	if on("Pipe", "MQTT") { // two transports are enough, because a stored retry does not depend on its transport
		run("CrashingRetryIsDeadLetteredAlone", local, postponedOnce, 3, testCrashingRetry)
	}
	if on("File", "Pulsar", "NATS", "RabbitMQ", "PostgresQueue", "SQS") { // the other transports do not count deliveries
		run("PrefetchedMessagesKeepTheirOnlyAttempt", viaBroker, succeeding, 1, testPrefetched)
	}
}

// testBurst makes many retries due while the service is down, and kills the host when half of them have run.
func testBurst(r *round) {
	n := *burstSize + 2*r.service.Source.queueLimit
	r.postpone(n)
	r.launch(r.runProcess)
	r.await("half of the retries", func() bool { return r.finishedTotal >= n/2 })
	r.stop(syscall.SIGKILL)
	r.launch(r.runProcess)
	r.finish()
	r.wantDead()
}

// testAttemptLimit runs each of three attempts in a separate process.
func testAttemptLimit(r *round) {
	r.postpone(fewMessages)
	r.launch(r.runProcess)
	r.await("the second attempts to be stored", func() bool {
		return !slices.ContainsFunc(r.messages, func(m message) bool { return m.stored < 2 })
	})
	r.stop(syscall.SIGKILL)
	r.runNow()
	r.launch(r.runProcess)
	r.finish()
	r.locked(func() {
		want := []string{"failed@0", "stored@0", "failed@0", "stored@0", "gave up@1", "dead-lettered@1"}
		for id := range r.messages {
			// Dead letters are recorded by a separate reader, so compare without order.
			if !slices.Equal(slices.Sorted(slices.Values(r.trace(id))), slices.Sorted(slices.Values(want))) {
				r.t.Fatalf("got %s, want %v", r.describe(id), want)
			}
		}
	})
}

func testCrashingMessage(r *round) {
	r.crashWithBusyWorkers()
	r.crashAlone()
}

func testCrashingRetry(r *round) {
	r.postpone(fewMessages)
	r.service.Culprit = &culprit{BusyWorkers: true}
	r.launch(r.runProcess)
	r.awaitCrash(1)
	r.crashAlone()
}

// testPrefetched crashes the host once, while most messages are prefetched and waiting for a worker.
func testPrefetched(r *round) {
	r.crashWithBusyWorkers()
	r.service.Culprit = nil
	r.launch(r.runProcess)
	r.finish()
	r.locked(func() {
		for id := workers; id < len(r.messages); id++ {
			if m := r.messages[id]; m.handled == 0 || m.dead > 0 {
				r.t.Errorf("got %s, want it handled", r.describe(id))
			}
		}
	})
}

// postpone sends n messages that fail and are stored as retries. It then stops the service and makes them due.
func (r *round) postpone(n int) {
	r.start(r.runProcess)
	// Send concurrently for speed, but stay at most `ahead` messages ahead, below the broker's queue limit.
	const senders, ahead = 16, 256
	tokens := make(chan struct{}, ahead)
	defer close(tokens)
	for range senders {
		r.tasks.Go(func() {
			for range tokens {
				r.send(false)
			}
		})
	}
	for i := range n {
		r.await("the service to keep up", func() bool { return i-r.storedTotal < ahead })
		tokens <- struct{}{}
	}
	r.await("the retries to be stored", func() bool { return r.storedTotal == n })
	r.stop(syscall.SIGINT)
	r.runNow()
}

// runNow makes the stored retries due, as "longshore retries run-now --all" does.
func (r *round) runNow() {
	admin, err := journal.OpenAdmin(r.service.journalPath())
	check(r.t, err)
	defer admin.Close()
	_, err = admin.RunNow(r.ctx, journal.Filter{})
	check(r.t, err)
}

// crashWithBusyWorkers sends messages to a service that crashes once it has received them all.
// By then the first ones occupy the workers, and no handler has seen the rest.
func (r *round) crashWithBusyWorkers() {
	r.service.Culprit = &culprit{BusyWorkers: true, Received: fewMessages}
	r.start(r.runProcess)
	for range fewMessages {
		r.send(false)
	}
	r.awaitCrash(1)
}

// crashAlone restarts the service after its first crash. The message with culpritID must crash it three
// more times, and then be the only dead letter.
func (r *round) crashAlone() {
	r.service.Culprit = &culprit{}
	for i := range 3 {
		r.launch(r.runProcess)
		r.awaitCrash(2 + i)
	}
	r.launch(r.runProcess)
	r.finish()
	r.wantDead(culpritID)
}

// awaitCrash waits until the message with culpritID has killed the host n times.
func (r *round) awaitCrash(n int) {
	r.t.Helper()
	r.await(fmt.Sprint("crash ", n), func() bool { return r.exited && r.kills == n || r.messages[culpritID].finished() > 0 })
	r.locked(func() {
		if r.messages[culpritID].finished() > 0 {
			r.t.Fatalf("%s finished before crash %d", r.describe(culpritID), n)
		}
	})
}

// wantDead checks which messages were dead-lettered.
func (r *round) wantDead(want ...int) {
	r.t.Helper()
	r.locked(func() {
		for id, m := range r.messages {
			if dies := slices.Contains(want, id); dies != (m.dead > 0) {
				r.t.Fatalf("got %s, want dead letters of only %v", r.describe(id), want)
			}
		}
	})
}
