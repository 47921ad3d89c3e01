// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/hostlink"
)

const (
	// minSkip is the shortest idle time that Sleep skips. For less, waiting is cheaper than restarting the host.
	minSkip = time.Minute
	// sleepStep is how often Sleep checks whether the service is idle. It is also how long before the next
	// due time a new host is started.
	sleepStep = 5 * time.Second
	// longSleep is the shortest Sleep that also skips retry delays. A shorter one keeps the host
	// running, so that tests of circuit breakers and rate limits keep their state.
	longSleep = 24 * time.Hour
	// readTimeout limits one read of the scheduled messages.
	readTimeout = 5 * time.Second
)

// Sleep advances the fake clock by d, and sends each scheduled message at its time. Call
// [Service.Wait] afterwards. Sleep needs a testing/synctest bubble and the in-memory journal of
// [StartService].
//
// A running host polls its journal, so time.Sleep takes many real seconds for each fake day. Sleep
// is quick because it shuts the host down whenever it would be idle for over a minute. It then starts
// a new host on the same broker and journal. That calls the service's Register again, so use the
// publishers from the latest call.
//
// If d is 24 hours or more, Sleep also skips the delays of local retries. Each restart resets the
// circuit breakers and rate limits. Sleep cannot skip a retry that waits in the broker.
func (s *Service) Sleep(d time.Duration) {
	s.tb.Helper()
	s.requireJournal("Sleep")
	if !inBubble() {
		s.tb.Fatalf("hosttest: Sleep needs a fake clock; run the test inside synctest.Test")
	}
	end := time.Now().Add(d)
	for time.Now().Before(end) && !s.ended() {
		awaitIdle()
		if idle := s.idleTime(end, d >= longSleep); idle > minSkip {
			s.restartAfter(idle - sleepStep)
		}
		time.Sleep(min(sleepStep, time.Until(end)))
	}
	time.Sleep(time.Until(end))
}

// idleTime returns how long the service will stay idle from now, but not beyond the time end.
func (s *Service) idleTime(end time.Time, skipRetries bool) time.Duration {
	ignored := 0
	if waiting, _ := s.journal.Pending(); skipRetries && waiting > 0 {
		retries := s.journal.Contents().LocalRetries
		ignored = len(retries)
		end = clock.Earliest(end, nextRetry(retries))
	}
	if s.activeWork(ignored) != "" || !s.host.Ready() {
		return 0
	}
	scheduled := s.scheduled()
	return time.Until(clock.Earliest(end, clock.Earliest(scheduled.NextNamed, scheduled.NextCopy)))
}

// nextRetry returns the earliest due time, or zero. It ignores messages that are held behind an
// earlier one with the same key.
func nextRetry(retries []localretry.Entry) (due time.Time) {
	type line struct{ endpoint, subscription, key string }
	seen := make(map[line]bool)
	for i := range retries {
		r := &retries[i]
		l := line{r.Endpoint, r.Subscription, r.OrderKey}
		if r.OrderKey == "" || !seen[l] {
			due = clock.Earliest(due, r.Due)
		}
		seen[l] = true
	}
	return due
}

func (s *Service) restartAfter(downtime time.Duration) {
	s.tb.Helper()
	if err := s.stop(); err != nil {
		s.errReported.Store(true)
		s.tb.Fatalf("hosttest: shut down the host during Sleep: %v%s", err, s.reports())
	}
	h := s.nextHost()
	time.Sleep(downtime)
	s.launch(h)
	s.requireStarted()
}

// scheduledWork describes the scheduled messages that keep Wait from returning. It returns "" if there are none.
func (s *Service) scheduledWork() string {
	if s.ended() {
		return ""
	}
	switch scheduled := s.scheduled(); {
	case scheduled.Unnamed > 0:
		return plural(scheduled.Unnamed, "delayed message") + " waiting in the host"
	case !scheduled.NextNamed.IsZero() && !scheduled.NextNamed.After(time.Now()):
		return "a named message that is due"
	}
	return ""
}

// scheduled returns the state of the scheduled messages. It prefers to read the journal, because the host's own
// count lags and includes named messages.
func (s *Service) scheduled() hostlink.Scheduled {
	h := s.host.Health()
	if s.readScheduled != nil {
		var endpoints []string
		for _, e := range h.Endpoints {
			if e.State != host.EndpointLost {
				endpoints = append(endpoints, e.Name)
			}
		}
		ctx, cancel := context.WithTimeout(s.running, readTimeout)
		defer cancel()
		if scheduled, err := s.readScheduled(ctx, endpoints); err == nil {
			return scheduled
		}
	}
	return hostlink.Scheduled{Unnamed: h.Scheduled}
}
