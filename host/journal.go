// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/pluginapi"
)

// Journal stores delayed retries and unpublishable messages so that they survive a
// restart. It must be safe for concurrent use. Arguments are valid only until a
// method returns, and writes must be durable by then.
//
// The host calls Forget when the publish of a stored copy is confirmed. If only
// this process reads the copy's destination, the host waits until the copy has been
// delivered and settled. The next run that uses the journal publishes any remaining
// rows.
type Journal interface {
	// Store saves a copy that is due after delay and returns its row ID.
	Store(ctx context.Context, c Copy, delay time.Duration) (row string, err error)
	// Forget deletes a row. A missing row is not an error.
	Forget(ctx context.Context, row string) error
	// Park saves a message that could not be published, with the reason. If the
	// copy was stored earlier, row is its ID and that row becomes the parked one.
	// Otherwise row is empty.
	Park(ctx context.Context, c Copy, row string, reason string) error
	// Due returns up to n copies stored by previous runs, oldest first, with their
	// remaining delays. It must not return rows stored by this run, or the same row
	// twice.
	Due(ctx context.Context, n int) ([]Row, error)
}

// Copy is a message that the host republishes as a retry or a dead letter.
type Copy struct {
	To           core.Destination
	Message      core.Message
	Purpose      pluginapi.Purpose
	Carry        []byte // opaque transport data from the original delivery
	Endpoint     string // where the original delivery was received
	Subscription string
}

// Row is a copy stored in a [Journal].
type Row struct {
	ID    string
	Copy  Copy
	Delay time.Duration // time until it is due; zero or negative means now
}

// journal adapts a Journal to the engine and turns its panics into errors.
type journal struct{ Journal }

// engineJournal returns what the engine uses; nil stays nil.
func engineJournal(j Journal) settlement.Journal {
	if j == nil {
		return nil
	}
	return journal{j}
}

// call calls f in a goroutine of its own, which it may end without harm to the
// engine's.
func (j journal) call(f func() error) error {
	err := errors.New("journal ended its goroutine with runtime.Goexit")
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if v := recover(); v != nil {
				err = fmt.Errorf("journal panicked: %v", v)
			}
		}()
		err = printable(f())
	}()
	<-done
	return err
}

func (j journal) Store(ctx context.Context, c settlement.Copy, delay time.Duration) (row string, err error) {
	err = j.call(func() (err error) {
		row, err = j.Journal.Store(ctx, toCopy(c), delay)
		return err
	})
	return row, err
}

func (j journal) Forget(ctx context.Context, row string) error {
	return j.call(func() error { return j.Journal.Forget(ctx, row) })
}

func (j journal) Park(ctx context.Context, c settlement.Copy, row, reason string) error {
	return j.call(func() error { return j.Journal.Park(ctx, toCopy(c), row, reason) })
}

func (j journal) Due(ctx context.Context, n int) ([]settlement.Row, error) {
	var rows []Row
	err := j.call(func() (err error) {
		rows, err = j.Journal.Due(ctx, n)
		return err
	})
	if err != nil {
		return nil, err
	}
	out := make([]settlement.Row, len(rows))
	for i, r := range rows {
		out[i] = settlement.Row{ID: r.ID, Copy: fromCopy(r.Copy), Delay: r.Delay}
	}
	return out, nil
}

func toCopy(c settlement.Copy) Copy {
	return Copy{
		To: c.To, Message: c.Message, Purpose: pluginapi.Purpose(c.Purpose), Carry: c.Carry,
		Endpoint: c.Endpoint, Subscription: c.Subscription,
	}
}

func fromCopy(c Copy) settlement.Copy {
	return settlement.Copy{
		To: c.To, Message: c.Message, Purpose: uint8(c.Purpose), Carry: c.Carry,
		Endpoint: c.Endpoint, Subscription: c.Subscription,
	}
}
