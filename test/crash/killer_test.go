// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// A point is a place in the service where a kill can happen.
type point int

const (
	beforeHandler point = iota
	afterHandler        // after the handler returns, before its result takes effect
	anyTime             // after a random delay, to reach code that has no kill point
	beforeStore
	afterStore   // after the retry is stored, before the original message is acked
	afterClaim   // after a stored retry is claimed, before it is published or handled
	beforeRemove // after the retry is published or handled, before it is deleted
	afterRemove
)

var (
	handlerPoints = []point{anyTime, afterHandler, beforeHandler, anyTime}
	journalPoints = []point{afterStore, beforeRemove, afterClaim, beforeStore, afterRemove}
)

// killer runs inside the service, and kills the host or a plugin once for each entry of service.Points.
type killer struct {
	events   io.Writer
	endpoint string // the endpoint whose plugin is killed, or empty to kill the host

	mu     sync.Mutex
	random *rand.Rand
	points []point
	pid    int // the process to kill, or 0 while it is down
}

func newKiller(s *service, events io.Writer) *killer {
	k := &killer{events: events, points: s.Points, random: rand.New(rand.NewPCG(s.Seed, uint64(len(s.Points))))}
	switch s.Victim {
	case core.PartySourcePlugin:
		k.endpoint = "source"
	case core.PartyTargetPlugin:
		k.endpoint = "dead"
	default:
		k.aim(os.Getpid())
	}
	return k
}

// report writes an event without buffering, so that a kill loses no events.
func (k *killer) report(event string, value any) { fmt.Fprintln(k.events, event, value) }

// Write receives the host's log, which is the only source of plugin process IDs.
func (k *killer) Write(line []byte) (int, error) {
	var record struct {
		Msg, Endpoint, Code string
		PID                 int
	}
	if json.Unmarshal(line, &record) == nil && record.Msg == "endpoint is up" && record.Endpoint == k.endpoint {
		k.aim(record.PID)
	}
	if record.Code == "L-ERR" || record.Code == "L-CAP-DL" {
		return len(line), nil // omit scripted failures, which would flood the log
	}
	return os.Stderr.Write(line)
}

func (k *killer) aim(pid int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pid = pid
	k.report(eventUp, pid)
}

// reach is called at each kill point. If p is the next scheduled one, it kills the victim with a small probability.
func (k *killer) reach(p point) {
	odds := 100
	if p >= beforeStore {
		odds = 6 // kill more often at journal calls, which are rare because each handles a batch
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.pid <= 0 || len(k.points) == 0 || k.points[0] != p || k.random.IntN(odds) != 0 {
		return
	}
	pid := k.pid
	k.pid, k.points = 0, k.points[1:]
	kill := func() {
		k.report(eventKill, p)
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			panic(err)
		}
	}
	if p == anyTime {
		time.AfterFunc(time.Duration(k.random.Int64N(int64(5*time.Millisecond))), kill)
	} else {
		kill()
	}
}

// killingJournal adds kill points to a journal and reports the messages that it stores.
type killingJournal struct {
	*journal.Journal
	*killer
}

func (j killingJournal) Write(ctx context.Context, b host.JournalBatch) (ids []string, err error) {
	var stored []core.Message
	for _, e := range b.Add {
		stored = append(stored, e.Copy.Message)
	}
	err = j.write(stored, len(b.Remove) > 0, func() error {
		ids, err = j.Journal.Write(ctx, b)
		return err
	})
	return ids, err
}

func (j killingJournal) WriteLocal(ctx context.Context, b localretry.Batch) error {
	var stored []core.Message
	for _, e := range slices.Concat(b.Add, b.Reschedule) {
		stored = append(stored, e.Message)
	}
	return j.write(stored, len(b.Remove)+len(b.DeadLetters) > 0, func() error { return j.Journal.WriteLocal(ctx, b) })
}

func (j killingJournal) write(stored []core.Message, removes bool, commit func() error) error {
	j.reachIf(len(stored) > 0, beforeStore)
	j.reachIf(removes, beforeRemove)
	if err := commit(); err != nil {
		return err
	}
	for _, m := range stored {
		j.report(eventStored, string(m.Payload))
	}
	j.reachIf(len(stored) > 0, afterStore)
	j.reachIf(removes, afterRemove)
	return nil
}

func (j killingJournal) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	entries, err := j.Journal.Claim(ctx, c)
	j.reachIf(len(entries) > 0, afterClaim)
	return entries, err
}

func (j killingJournal) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	entries, err := j.Journal.ClaimLocal(ctx, c)
	j.reachIf(len(entries) > 0, afterClaim)
	return entries, err
}

func (j killingJournal) reachIf(ok bool, p point) {
	if ok {
		j.reach(p)
	}
}
