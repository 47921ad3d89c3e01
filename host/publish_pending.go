// SPDX-License-Identifier: Apache-2.0

package host

import "context"

// closedChan is returned by Done for a publish that is already complete.
var closedChan = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Pending is a publish started by [Publisher.PublishAsync]. It is safe for
// concurrent use. Discarding a Pending leaks nothing, but its error goes unnoticed.
type Pending struct{ op publishOp }

// Done returns a channel that is closed when the publish succeeds or fails.
func (p *Pending) Done() <-chan struct{} {
	op := &p.op
	op.mu.Lock()
	defer op.mu.Unlock()
	switch {
	case op.completed:
		return closedChan
	case op.done == nil:
		op.done = make(chan struct{})
	}
	return op.done
}

// Receipt waits for the publish and returns its result, like [Publisher.Publish].
// It may be called repeatedly. If ctx is done first, Receipt returns ctx.Err()
// rather than a [*PublishError], and the publish continues.
func (p *Pending) Receipt(ctx context.Context) (Receipt, error) {
	op := &p.op
	op.mu.Lock()
	completed, receipt, err := op.completed, op.receipt, op.err
	op.mu.Unlock()
	if completed {
		return receipt, err
	}
	select {
	case <-p.Done():
		op.mu.Lock()
		defer op.mu.Unlock()
		return op.receipt, op.err
	case <-ctx.Done():
		return Receipt{}, ctx.Err()
	}
}
