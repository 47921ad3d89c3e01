// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"cmp"
	"context"
)

// WriteError is a failure of the journal, not a problem with the message.
type WriteError struct {
	Err          error
	MaybeApplied bool
}

func (e *WriteError) Error() string { return e.Err.Error() }
func (e *WriteError) Unwrap() error { return e.Err }

// Pending holds the results of the changes from one call of Writer.Begin.
type Pending struct {
	results chan result // buffered to hold one result for each change
}

type result struct {
	found bool
	err   error
}

// Wait returns whether a cancel has found a message, or the first error, which is a *WriteError.
// Call it once.
func (p *Pending) Wait(ctx context.Context) (found bool, err error) {
	for range cap(p.results) {
		select {
		case r := <-p.results:
			found, err = found || r.found, cmp.Or(err, r.err)
		case <-ctx.Done():
			return false, &WriteError{Err: ctx.Err(), MaybeApplied: true}
		}
	}
	return found, err
}
