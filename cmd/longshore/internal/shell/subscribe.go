// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"context"
	"errors"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/hostlink"
)

var errCannotReadAhead = errors.New("reading ahead could lose or reorder messages")

// Reader is the receiving side of Client.Subscribe.
type Reader struct {
	Count     int                      // the number of messages to read, or 0 for no limit
	ToFile    bool                     // OnMessage writes to a regular file, which neither blocks nor closes early as a pipe can
	Ready     func()                   // called once the subscription is open
	OnMessage func(core.Message) error // a message is acked only if this returns nil
}

// Subscribe passes messages to r until ctx ends, the subscription ends, or r.Count messages have arrived.
func (c *Client) Subscribe(ctx context.Context, r Reader) error {
	if c.sharesMessages() && r.ToFile && r.Count == 0 {
		// This reader takes every message at once, so reading ahead keeps none from other consumers.
		// If the source is unfit for that, the host fails before it has asked for a message.
		if err := c.subscribeWithoutRetries(ctx, r, true); !errors.Is(err, errCannotReadAhead) {
			return err
		}
	}
	return c.subscribeWithoutRetries(ctx, r, false)
}

// sharesMessages reports whether other consumers may compete for the subscription's messages.
func (c *Client) sharesMessages() bool {
	return c.target.Mode == Consume || c.target.choosesGroup(c.tools) || c.target.Options["group"] != nil
}

// checkReadAhead refuses a source that could discard the messages that are unacked at shutdown, or let newer ones overtake them.
func checkReadAhead(source core.Capabilities) error {
	if !fate.ReturnsPromptly(source) || source.MaxDeliveries > 0 {
		return errCannotReadAhead
	}
	return nil
}

func (c *Client) subscribeWithoutRetries(ctx context.Context, r Reader, readsAhead bool) error {
	err := c.subscribe(ctx, r, readsAhead)
	// This client never retries, but the host requires a retry destination for some
	// subscriptions and refuses one for others. If it asked for one, try again with a
	// dummy. The first try had no effect, because the host checks before connecting.
	refused, ok := errors.AsType[*host.StartError](err)
	if ok && slices.ContainsFunc(refused.Findings, func(f host.Finding) bool { return f.Option == "RetryTo" }) {
		nowhere := func(core.Message, uint64) (core.Destination, error) { return core.Destination{}, errors.ErrUnsupported }
		return c.subscribe(ctx, r, readsAhead, host.RetryToFunc(nowhere))
	}
	return err
}

func (c *Client) subscribe(ctx context.Context, r Reader, readsAhead bool, rules ...host.Rule) error {
	h, e := c.newHost(c.log)
	rules = append(rules, host.Lossy()) // this client has no place for dead letters
	var opts []host.SubscriptionOption
	if c.options != nil {
		opts = append(opts, host.Options(c.options))
	}
	if c.sharesMessages() {
		rules = append(rules, host.OnUndecodable(host.FailFast)) // another consumer may be able to decode the message
		if readsAhead {
			hostlink.Of(h).CheckSources(checkReadAhead)
		} else {
			opts = append(opts, host.Window(1, 0))
		}
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	sub, failed := e.Subscription(c.target.Name, opts...), make(chan error, 1)
	host.Handle(sub, func(_ context.Context, m *host.Message[core.Message]) error {
		if running.Err() != nil {
			return host.Leave()
		}
		if err := r.OnMessage(m.Value); err != nil {
			failed <- err
			stop()
			return host.Leave()
		}
		r.Count--
		if r.Count == 0 {
			stop()
		}
		return nil
	}, rules...)
	err := c.whileRunning(running, h, func(ctx context.Context) error {
		r.Ready()
		<-ctx.Done()
		return nil
	})
	if len(failed) > 0 {
		return <-failed
	}
	return err
}
