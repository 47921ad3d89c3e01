// SPDX-License-Identifier: Apache-2.0

package host

import "context"

// closed is what Done returns when there is nothing to wait for.
var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Pending is a publish started by [Publisher.PublishAsync]. It is safe for
// concurrent use. Discarding a Pending leaks nothing, but its error goes unnoticed.
type Pending struct{ f publishOp }

// Done returns a channel that is closed when the publish succeeds or fails.
func (p *Pending) Done() <-chan struct{} {
	f := &p.f
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.completed:
		return closed
	case f.done == nil:
		f.done = make(chan struct{})
	}
	return f.done
}

// Receipt waits for the publish and returns its result, like [Publisher.Publish].
// It may be called repeatedly. If ctx is done first, Receipt returns ctx.Err()
// rather than a [*PublishError], and the publish continues.
func (p *Pending) Receipt(ctx context.Context) (Receipt, error) {
	f := &p.f
	f.mu.Lock()
	told, receipt, err := f.completed, f.receipt, f.err
	f.mu.Unlock()
	if told {
		return receipt, err
	}
	select {
	case <-p.Done():
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.receipt, f.err
	case <-ctx.Done():
		return Receipt{}, ctx.Err()
	}
}
