// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

var errSeek = errors.New("the subscription is seeking")

type seekRequest struct {
	ctx  context.Context
	seek func(lib.Consumer) error
	done chan error
}

// Seek moves all partitions, or only the partition of an exact position.
func (f *Feed) Seek(ctx context.Context, to pluginapi.Position) error {
	partitions, seek, err := f.seekTarget(to)
	if err != nil {
		return fault.Wrap("seek", err)
	}
	// An ack sent after the seek would remove a message that should be replayed.
	if n := f.Flush(ctx); n > 0 {
		return fault.Transient(core.FaultUnavailable, "seek again", "seek: the broker has not confirmed %d acks", n)
	}
	results := make(chan error, len(partitions))
	for _, p := range partitions {
		go func() {
			select {
			case p.seeks <- seekRequest{ctx, seek, results}:
			case <-p.ctx.Done():
				results <- fault.Permanent(core.FaultClosed, "%s is no longer subscribed", p.Scope)
			case <-ctx.Done():
				results <- fault.Wrap(p.Scope+" is disconnected", ctx.Err())
			}
		}()
	}
	failed, moved := 0, false
	for range partitions {
		result := <-results
		moved = moved || result == nil || errors.As(result, new(*pluginapi.PartlyMovedError))
		if result != nil {
			failed, err = failed+1, result
		}
	}
	if err == nil {
		f.RetryAll()
		return nil
	}
	err = fault.Wrap(fmt.Sprintf("seek failed on %d of %d partitions", failed, len(partitions)), err)
	if moved {
		return &pluginapi.PartlyMovedError{Err: err}
	}
	return err
}

func (f *Feed) seekTarget(to pluginapi.Position) ([]*partition, func(lib.Consumer) error, error) {
	if f.config.Options.Temporary {
		return nil, nil, fault.Permanent(core.FaultUnsupported, "a temporary subscription cannot seek; remove the option temporary")
	}
	if !f.config.Intake.Profile.Durable {
		return nil, nil, fault.Permanent(core.FaultUnsupported, "non-persistent topics store no messages; use a persistent topic")
	}
	toEntry := func(ledger, entry int64) func(lib.Consumer) error {
		return func(c lib.Consumer) error { return c.Seek(lib.NewMessageID(ledger, entry, -1, 0)) }
	}
	partitions := f.snapshot()
	all := slices.Collect(maps.Values(partitions))
	switch to.Kind {
	case pluginapi.PositionBeginning:
		return all, toEntry(-1, -1), nil
	case pluginapi.PositionEnd:
		return all, toEntry(math.MaxInt64, math.MaxInt64), nil
	case pluginapi.PositionTime:
		// The library converts to nanoseconds, which overflow for distant times.
		at := time.UnixMilli(min(max(to.Time.UnixMilli(), 0), math.MaxInt64/int64(time.Millisecond)))
		return all, func(c lib.Consumer) error { return c.SeekByTime(at) }, nil
	case pluginapi.PositionExact:
		n, id, err := topic.DecodePosition(to.Value)
		if err == nil && partitions[n] == nil {
			err = fault.Permanent(core.FaultNotFound, "subscription %q does not read %s", f.config.Options.Subscription, n)
		}
		return []*partition{partitions[n]}, toEntry(id.Ledger, id.Entry), err
	}
	return nil, nil, fault.Permanent(core.FaultInvalid, "unknown position kind %d", to.Kind)
}

// move performs a seek with c, which must not be used again. After a seek, a library consumer silently acks
// redeliveries that precede the target. A seek that fails may also have moved the subscription.
func (p *partition) move(c *consumer, r seekRequest) error {
	c.cancel(errSeek)
	err := client.Do(r.ctx, func() error {
		c.cursor.Lock()
		defer c.cursor.Unlock()
		return r.seek(c.Consumer)
	})
	if err != nil && strings.Contains(err.Error(), "server error: ") {
		return client.Explain(p.Scope, err)
	}
	p.lane.Clear()
	if err != nil { // the broker may have performed the seek despite the error
		return &pluginapi.PartlyMovedError{Err: client.Explain(p.Scope, err)}
	}
	return nil
}
