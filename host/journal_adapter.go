// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host/internal/retry"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/pluginapi"
)

// newStore returns the scheduler's store, or nil without a journal.
func (r *run) newStore() retry.Store {
	if r.opts.journal == nil {
		return nil
	}
	return retry.NewWriteThrough(journalAdapter{r.opts.journal}, r.log)
}

// journalAdapter implements retry.Journal.
type journalAdapter struct{ journal Journal }

func (a journalAdapter) Store(ctx context.Context, r *retry.Record) (string, error) {
	return callJournal(func() (string, error) { return a.journal.Store(ctx, toCopy(r), max(time.Until(r.Due), 0)) })
}

func (a journalAdapter) Forget(ctx context.Context, id string) error {
	_, err := callJournal(func() (any, error) { return nil, a.journal.Forget(ctx, id) })
	return err
}

func (a journalAdapter) Park(ctx context.Context, r *retry.Record, reason string) error {
	_, err := callJournal(func() (any, error) { return nil, a.journal.Park(ctx, toCopy(r), r.ID, reason) })
	return err
}

func (a journalAdapter) Due(ctx context.Context, n int) ([]*retry.Record, error) {
	rows, err := callJournal(func() ([]Row, error) { return a.journal.Due(ctx, n) })
	records := make([]*retry.Record, len(rows))
	for i, row := range rows {
		row.Copy.Message = row.Copy.Message.Clone()
		records[i] = toRecord(row.ID, row.Copy, time.Now().Add(row.Delay))
	}
	return records, err
}

// callJournal runs user code on its own goroutine, so that a panic or runtime.Goexit
// becomes an error.
func callJournal[T any](f func() (T, error)) (result T, err error) {
	err = errors.New("journal ended its goroutine with runtime.Goexit")
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if v := recover(); v != nil {
				err = fmt.Errorf("journal panicked: %v", v)
			}
		}()
		result, err = f()
		err = printable(err)
	}()
	<-done
	return result, err
}

func toCopy(r *retry.Record) Copy {
	return Copy{
		To: r.Destination(), Message: r.Out.Message, Purpose: pluginapi.Purpose(r.Out.Purpose), Carry: r.Out.Carry,
		Endpoint: r.Origin.Endpoint, Subscription: r.Origin.Subscription,
	}
}

func toRecord(id string, c Copy, due time.Time) *retry.Record {
	c.Message.Name = c.To.Name
	return &retry.Record{
		ID: id, Due: due, Origin: &retry.Origin{Endpoint: c.Endpoint, Subscription: c.Subscription}, Endpoint: c.To.Endpoint,
		Out: frame.Outgoing{Message: c.Message, Purpose: uint8(c.Purpose), Carry: c.Carry},
	}
}
