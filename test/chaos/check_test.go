// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

const (
	// tolerance is how much longer the service may take to resume than the broker's native client.
	tolerance = 15 * time.Second
	// reportLimit is the host's one-minute stall threshold, plus the interval between its health checks.
	reportLimit = time.Minute + 5*time.Second
	// shownViolations is the maximum number of violations that a failed trial prints.
	shownViolations = 5
)

func (tr *trial) checkPauses(r *result, from, to time.Time) {
	pauses := tr.timeline.pauses(serviceTeam, from, to)
	r.pause = pauses[0].length()
	r.barePause = tr.timeline.pauses(bareTeam, from, to)[0].length()
	r.unreadyAfter = tr.timeline.reportedAfter(pauses[0], health.isUnready)
	r.stalledAfter = tr.timeline.reportedAfter(pauses[0], health.isStalled)
	if !*timed {
		return
	}
	if r.pause > r.barePause+tolerance {
		tr.Errorf("the service paused for %v from %s, and the bare client for only %v", r.pause, pauses[0].from.Format(time.TimeOnly), r.barePause)
	}
	for _, p := range pauses {
		inTime := pause{p.from, p.from.Add(reportLimit)}
		if p.length() > reportLimit && tr.timeline.reportedAfter(inTime, func(h health) bool { return h.isUnready() || h.isStalled() }) == 0 {
			tr.Errorf("the service paused for %v from %s, and did not report it within %v", p.length(), p.from.Format(time.TimeOnly), reportLimit)
		}
	}
}

// checkRecovery detects a replica that is slow to recover. checkPauses misses that case, because the
// other replica keeps forwarding.
func (tr *trial) checkRecovery(r *result) {
	for _, took := range tr.recoveries {
		r.recovery = max(r.recovery, took[serviceTeam])
		r.bareRecovery = max(r.bareRecovery, took[bareTeam])
		if *timed && took[serviceTeam] > took[bareTeam]+tolerance {
			tr.Errorf("the service's replicas recovered after %v, and the bare client's after only %v", took[serviceTeam], took[bareTeam])
		}
	}
}

func (tr *trial) checkExits(r *result) {
	for _, replica := range tr.replicas {
		if replica.hasFailed() {
			r.exits++
			tr.Errorf("%s exited with status %d", replica.Name, replica.Process.ExitCode())
		}
	}
}

func (tr *trial) checkMessages(r *result, mayRepeat bool) {
	for _, replica := range tr.replicas {
		if replica.Team == serviceTeam {
			tr.recordDeadLetters(replica)
		}
	}
	reportViolations(tr.T, "the service", tr.ledger.audit(r, mayRepeat))
}

func reportViolations(t *testing.T, subject string, violations []history.Violation) {
	t.Helper()
	if len(violations) > 0 {
		t.Errorf("%s has %d violations of the guarantees", subject, len(violations))
	}
	for _, v := range violations[:min(len(violations), shownViolations)] {
		t.Error(v)
	}
}

func (tr *trial) recordDeadLetters(r *replica) {
	admin, err := journal.OpenAdmin(r.Journal)
	check(tr.T, err)
	defer admin.Close()
	for page := (journal.Page{Limit: 1000}); ; {
		letters, err := admin.DeadLetters(tr.Context(), journal.DeadLetterFilter{}, page)
		check(tr.T, err)
		if len(letters) == 0 {
			return
		}
		for _, l := range letters {
			tr.ledger.record(parseID(l.Message.Payload), history.Event{Kind: history.DeadLettered, Process: r.Name})
			page.After = l.ID
		}
	}
}
