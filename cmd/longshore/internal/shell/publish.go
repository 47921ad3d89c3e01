// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

const (
	// subscriberPoll is the pause between publishes while waiting for a ZeroMQ
	// subscriber. It is short enough not to delay Ctrl-C noticeably.
	subscriberPoll = 50 * time.Millisecond
	// maxUncounted limits the publishes whose results have not been counted, and so those that
	// can follow a failure. It equals a publisher's default limit on messages in flight.
	maxUncounted = 256
)

// Payload is the body of one message to publish.
type Payload struct {
	Data []byte
	Line int // its line in the input, or 0 if the input is not read by lines
}

// Payloads returns the next payload, or io.EOF after the last one. It must return when ctx ends.
type Payloads func(ctx context.Context) (Payload, error)

// Repeat returns data count times.
func Repeat(data []byte, count int) Payloads {
	return func(context.Context) (Payload, error) {
		if count == 0 {
			return Payload{}, io.EOF
		}
		count--
		return Payload{Data: data}, nil
	}
}

// Sent counts the results of publishes.
type Sent struct {
	Published int `json:"published"`
	Unrouted  int `json:"unrouted"`            // published, but known to have had no subscriber
	Failed    int `json:"failed,omitempty"`    // refused or not confirmed
	LastLine  int `json:"last_line,omitempty"` // the last line that was published
}

// Publish publishes the payloads in order, each with the headers and the key, which may be empty.
// It sends no more after a failure, but messages that are already in flight may still be published.
func (c *Client) Publish(ctx context.Context, next Payloads, headers core.Headers, key string) (Sent, error) {
	limit := drainLimit
	if c.lingers {
		limit = lingerLimit
	}
	h, e := c.newHostWithin(c.log, limit)
	p := &publishing{
		client:    c,
		publisher: host.To[core.Message](h, e.To(c.target.Name)),
		next:      next,
		headers:   headers,
		opts:      []host.SendOption{host.WithOptions(c.options), host.WithKey(key)},
	}
	err := c.whileRunning(ctx, h, func(ctx context.Context) error {
		err := p.publishFirst(ctx)
		if err == nil && p.failure == nil {
			err = p.publishRest(ctx)
		}
		if p.failure != nil || errors.Is(err, io.EOF) {
			return nil //nolint:nilerr // the failure is reported below
		}
		return err
	})
	if p.failure != nil {
		err = errors.Join(p.explainFailure(), err) // a shutdown that fails too must not hide the line
	}
	return p.sent, err
}

// publishing is the state of one call of Client.Publish.
type publishing struct {
	client    *Client
	publisher *host.Publisher[core.Message]
	next      Payloads
	headers   core.Headers
	opts      []host.SendOption

	sent       Sent
	failure    error // the first failure
	failedLine int
	sentBefore int // the number of messages that were published before the first failure
}

// flight is a publish whose result has not been counted.
type flight struct {
	line    int
	pending *host.Pending
	err     error // set instead of pending if nothing was sent
}

// publishFirst publishes one message alone, so that a wrong destination or option fails only once.
// It returns the error of the input, if any.
func (p *publishing) publishFirst(ctx context.Context) error {
	payload, err := p.next(ctx)
	if err != nil {
		return err
	}
	c := p.client
	// A socket that was just bound discards messages until a subscriber reconnects.
	bound := c.tools.GetSockets() && c.endpoint.Settings["bind"] != nil
	deadline := time.Now().Add(c.target.Timeout)
	opts := append([]host.SendOption{host.WithTimeout(c.target.Timeout)}, p.opts...)
	for {
		receipt, err := p.publisher.Publish(ctx, p.message(payload), opts...)
		if err != nil || !receipt.Unrouted || !bound || time.Now().After(deadline) {
			p.count(payload.Line, receipt, err)
			return nil
		}
		time.Sleep(subscriberPoll)
	}
}

// publishRest sends in one goroutine and counts in another, so that it notices a failure while the input
// is idle. It returns the error that ended the input.
func (p *publishing) publishRest(ctx context.Context) (err error) {
	sending, stopSending := context.WithCancel(ctx)
	defer stopSending()
	flights := make(chan flight, maxUncounted)
	go func() {
		defer close(flights)
		err = p.send(sending, flights)
	}()

	// Receipts still arrive during a shutdown, so only the timeout ends the wait. It restarts with each
	// receipt, because the time in the queue behind other messages must not count.
	waiting, stopWaiting := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWaiting()
	timeout := p.client.target.Timeout
	timer := time.AfterFunc(timeout, stopWaiting)
	timer.Stop()
	for f := range flights {
		var receipt host.Receipt
		if f.pending != nil {
			timer.Reset(timeout)
			receipt, f.err = f.pending.Receipt(waiting)
			timer.Stop()
		}
		if waiting.Err() != nil && errors.Is(f.err, context.Canceled) {
			f.err = fmt.Errorf("the publish was not confirmed within %v (it may have been sent): %w", timeout, context.DeadlineExceeded)
		}
		p.count(f.line, receipt, f.err)
		if f.err != nil {
			stopSending()
		}
	}
	return err
}

func (p *publishing) send(ctx context.Context, flights chan<- flight) error {
	for ctx.Err() == nil {
		payload, err := p.next(ctx)
		if err != nil {
			return err
		}
		pending, err := p.publisher.PublishAsync(ctx, p.message(payload), p.opts...)
		if err != nil && ctx.Err() != nil {
			break
		}
		flights <- flight{payload.Line, pending, err}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (p *publishing) message(payload Payload) core.Message {
	return core.Message{Headers: p.headers, Payload: payload.Data}
}

func (p *publishing) count(line int, receipt host.Receipt, err error) {
	if err != nil {
		p.sent.Failed++
		if p.failure == nil {
			p.failure = err
			p.failedLine = line
			p.sentBefore = p.sent.Published
		}
		return
	}
	p.sent.Published++
	p.sent.LastLine = line
	if receipt.Unrouted {
		p.sent.Unrouted++
	}
}

// explainFailure returns the first failure. It names the lines that a second run would duplicate.
func (p *publishing) explainFailure() error {
	switch later := p.sent.Published - p.sentBefore; {
	case p.failedLine == 0:
		return p.failure
	case later == 0:
		return fmt.Errorf("stopped at line %d: %w", p.failedLine, p.failure)
	default:
		return fmt.Errorf("line %d failed, but %d of the lines after it were published, up to line %d: %w", p.failedLine, later, p.sent.LastLine, p.failure)
	}
}
