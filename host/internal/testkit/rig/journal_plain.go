// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host"
)

// JournalDisk simulates a journal's storage, which survives restarts of the host.
type JournalDisk struct {
	mu     sync.Mutex
	Next   int
	stored map[string]journalRow
	parked map[string]host.Copy
	calls  []string
	Broken bool // makes Store fail
}

type journalRow struct {
	copy host.Copy
	due  time.Time
	run  int // the run that stored the row, or last got it from Due
}

// Open returns a journal for a new run of the host.
func (d *JournalDisk) Open() host.Journal {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Next += 1000
	return &openJournal{d, d.Next}
}

// Rows lists the stored rows, "payload to destination".
func (d *JournalDisk) Rows() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []string
	for _, r := range d.stored {
		out = append(out, fmt.Sprintf("%s to %v", r.copy.Message.Payload, r.copy.To))
	}
	slices.Sort(out)
	return out
}

func (d *JournalDisk) ParkedRows() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []string
	for _, c := range d.parked {
		out = append(out, fmt.Sprintf("%s to %v", c.Message.Payload, c.To))
	}
	slices.Sort(out)
	return out
}

// Log returns the calls so far.
func (d *JournalDisk) Log() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.calls)
}

// openJournal is a JournalDisk as opened by one run of the host.
type openJournal struct {
	*JournalDisk
	run int
}

func (j *openJournal) Store(_ context.Context, c host.Copy, delay time.Duration) (string, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.Broken {
		return "", ErrBroken
	}
	j.Next++
	id := fmt.Sprint(j.Next)
	j.stored[id] = journalRow{cloneCopy(c), time.Now().Add(delay), j.run}
	j.calls = append(j.calls, "store "+string(c.Message.Payload))
	return id, nil
}

func (j *openJournal) Forget(_ context.Context, row string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if r, ok := j.stored[row]; ok {
		j.calls = append(j.calls, "forget "+string(r.copy.Message.Payload))
	}
	delete(j.stored, row)
	return nil
}

func (j *openJournal) Park(_ context.Context, c host.Copy, row, reason string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if row == "" {
		j.Next++
		row = fmt.Sprint(j.Next)
	}
	delete(j.stored, row)
	j.parked[row] = cloneCopy(c)
	j.calls = append(j.calls, "park "+string(c.Message.Payload))
	return nil
}

func (j *openJournal) Due(_ context.Context, n int) ([]host.Row, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	ids := slices.SortedFunc(maps.Keys(j.stored), func(a, b string) int {
		return j.stored[a].due.Compare(j.stored[b].due)
	})
	var out []host.Row
	for _, id := range ids {
		r := j.stored[id]
		if r.run == j.run || len(out) == n {
			continue
		}
		out = append(out, host.Row{ID: id, Copy: cloneCopy(r.copy), Delay: time.Until(r.due)})
		r.run = j.run
		j.stored[id] = r
	}
	return out, nil
}

func NewJournal() *JournalDisk {
	return &JournalDisk{stored: make(map[string]journalRow), parked: make(map[string]host.Copy)}
}

func cloneCopy(c host.Copy) host.Copy {
	c.Message, c.Carry = c.Message.Clone(), slices.Clone(c.Carry)
	return c
}
