// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
)

// journal is an in-memory journal whose calls can be made to fail.
type journal struct {
	mu        sync.Mutex
	failStore bool
	failPark  bool
	next      int
	rows      map[string]journaltype.Copy
	parked    map[string]journaltype.Copy
	calls     []string
	due       []journaltype.Row
}

func newJournal() *journal {
	return &journal{rows: make(map[string]journaltype.Copy), parked: make(map[string]journaltype.Copy)}
}

func (j *journal) Store(_ context.Context, c journaltype.Copy, delay time.Duration) (string, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.calls = append(j.calls, fmt.Sprintf("store %s %v", c.To.Name, delay))
	if j.failStore {
		return "", errors.New("disk is full")
	}
	j.next++
	row := fmt.Sprint("row", j.next)
	j.rows[row] = c
	return row, nil
}

func (j *journal) Forget(_ context.Context, row string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.calls = append(j.calls, "forget "+row)
	delete(j.rows, row)
	return nil
}

func (j *journal) Park(_ context.Context, c journaltype.Copy, row, reason string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.calls = append(j.calls, "park "+row)
	if j.failPark {
		return errors.New("disk is full")
	}
	delete(j.rows, row)
	j.next++
	j.parked[fmt.Sprint("parked", j.next)] = c
	if reason == "" {
		j.calls = append(j.calls, "without a reason")
	}
	return nil
}

func (j *journal) Due(_ context.Context, n int) ([]journaltype.Row, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	n = min(n, len(j.due))
	out := j.due[:n]
	j.due = j.due[n:]
	return out, nil
}

// counts returns the number of stored rows and of parked messages.
func (j *journal) counts() (rows, parked int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.rows), len(j.parked)
}

// seed adds a row, as if an earlier run had stored it.
func (j *journal) seed(id, payload string, delay time.Duration) {
	m := message(payload, core.CountHeader, "2").Message
	c := journaltype.Copy{To: core.Destination{Endpoint: "in", Name: m.Name}, Message: m, Endpoint: "in", Subscription: "former"}
	j.rows[id], j.due = c, append(j.due, journaltype.Row{ID: id, Copy: c, Delay: delay})
}
