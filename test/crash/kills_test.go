// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
)

const (
	// killsPerRound is small because a later kill can unblock a message that an earlier kill left
	// stuck, which would hide the bug.
	killsPerRound = 20
	// minRounds is the number of rounds in the shortest run. Each tests one entry of pairings.
	minRounds = 8
)

// pairings lists combinations of a retry mode and the process to kill. Each round uses the next combination.
var pairings = []struct {
	mode   mode
	victim core.Party
}{
	{viaBroker, core.PartyHost},
	{viaBroker, core.PartySourcePlugin},
	{basicJournal, core.PartyTargetPlugin},
	{local, core.PartyHost},
	{inPlace, core.PartyHost},
	{orderedStore, core.PartyHost},
	{ordered, core.PartySourcePlugin},
	{orderedInPlace, core.PartySourcePlugin},

	{basicJournal, core.PartyHost},
	{viaBroker, core.PartyTargetPlugin},
	{local, core.PartySourcePlugin},
	{local, core.PartyTargetPlugin},
	{inPlace, core.PartySourcePlugin},
	{inPlace, core.PartyTargetPlugin},
	{ordered, core.PartyHost},
	{ordered, core.PartyTargetPlugin},
	{orderedStore, core.PartySourcePlugin},
	{orderedInPlace, core.PartyHost},
	{orderedInPlace, core.PartyTargetPlugin},
}

// testKills spreads the kills over several rounds under load. Each round has one retry mode and one process to kill.
func (s *suite) testKills(t *testing.T) {
	if s.kills < minRounds {
		t.Fatalf("%d kills are too few: use at least %d for each transport", s.kills, minRounds)
	}
	rounds := max(minRounds, (s.kills+killsPerRound-1)/killsPerRound)
	for i := range rounds {
		p := pairings[i%len(pairings)]
		p.mode = s.allowed(p.mode)
		config := service{Mode: p.mode, Workload: mixed, MaxAttempts: 4, Victim: p.victim, Seed: *seed<<20 + uint64(i)}
		s.run(t, fmt.Sprintf("%d-%s-%v", i, p.mode.Name, p.victim), config, func(r *round) {
			r.killUnderLoad((s.kills+i)/rounds, s.firstPoint(i))
			// Check dead letters only if the journal counts attempts. A broker also counts deliveries that never ran.
			if r.mode.storesLocally() {
				r.locked(func() { r.checkEndings(r.t) })
			}
		})
	}
}

// firstPoint returns the index of a round's first kill point. A short run has only one kill per round, so the
// index varies by transport. Together, the transports then cover the same points as a default run.
func (s *suite) firstPoint(round int) int {
	if s.kills > minRounds {
		return 0
	}
	return (len(s.transport) + round) % (defaultKills / minRounds)
}

func (r *round) killUnderLoad(kills, firstPoint int) {
	points := handlerPoints
	if r.copies || r.mode.storesLocally() {
		points = slices.Concat(journalPoints, handlerPoints)
	}
	for i := range kills {
		r.service.Points = append(r.service.Points, points[(firstPoint+i)%len(points)])
	}
	r.start(r.supervise)
	recovered := make(chan struct{})
	r.locked(func() { r.loading = true })
	r.tasks.Go(func() {
		r.load(recovered)
		r.locked(func() { r.loading = false })
	})
	for i := range kills {
		r.await(fmt.Sprint("kill ", i+1), func() bool { return r.kills > i })
	}
	var next int
	r.await("the last restart", func() bool { next = len(r.messages); return r.up })
	// Wait for each message separately, because a slow machine may need several timeouts for the whole backlog.
	for id := range next + 1 {
		r.await("a new message to arrive", func() bool { return r.newest >= id })
	}
	close(recovered)
	r.await("the last messages to be sent", func() bool { return !r.loading })
	r.finish()
}

// load sends messages as fast as the handler receives them. After the service recovers, it sends one last batch.
func (r *round) load(recovered <-chan struct{}) {
	probe := time.Tick(50 * time.Millisecond) // keep sending even if a kill has lost every message in flight
	for r.ctx.Err() == nil {
		select {
		case <-probe:
			r.send(false)
		case <-r.progress:
			var room int
			r.locked(func() { room = r.newest + window - len(r.messages) })
			for range room {
				r.send(false)
			}
		case <-recovered:
			for range window {
				r.send(true)
			}
			return
		}
	}
}

// supervise restarts the service after each kill that ends it.
func (r *round) supervise(s service) error {
	// A host cannot restart a plugin that owns its standard input, so it exits.
	fatal := s.Victim == core.PartyHost || s.Victim == core.PartySourcePlugin && s.Source.Plugin.Stdio != nil
	for {
		before := len(s.Points)
		err := r.runProcess(s)
		r.locked(func() { s.Points = r.service.Points[r.kills:] })
		if !fatal || len(s.Points) == before {
			return err
		}
	}
}
