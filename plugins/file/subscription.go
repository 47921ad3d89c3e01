// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"io"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// Limits on one batch, regardless of the host's credit. Small batches let the host work
// while the next records are decoded.
const (
	maxBatch      = 256
	maxBatchBytes = 1 << 20
)

// subscription is a subscription without a consumer group, so it has no acks. One
// goroutine calls Receive and Seek.
type subscription struct {
	registration pluginapi.Registration
	options      string // the registration's options, as JSON
	settings     settings.Subscription
	resume       *resumeState
	cursor       *reader.Cursor
	batcher      batcher
	reports      []pluginapi.Report
	fatalErr     *core.Fault // the error that ended the subscription
}

// subscribe opens a subscription without a group. It resumes from the previous plugin
// process's position if there is one, and otherwise uses the start option.
func (c *conn) subscribe(rd *reader.Reader, r *pluginapi.Registration, o settings.Subscription) (pluginapi.Subscription, error) {
	s := &subscription{registration: *r, options: string(r.Options.JSON()), settings: o, resume: c.resume}
	match := reader.Pattern(r.Name)
	if at, ok := c.resume.lookup(r); ok {
		cursor, err := rd.Cursor(match, at.start(), o.Replay)
		if err == nil {
			s.cursor = cursor
			return s, nil
		}
		c.log.Warn("cannot find the subscription's previous position; using its configured start", "subscription", r.Name, "error", err)
	}
	defaultKind := reader.End
	if o.Replay {
		defaultKind = reader.Beginning
	}
	cursor, err := rd.Cursor(match, startOf(o.Start, defaultKind), o.Replay)
	if err != nil {
		return nil, faultOf("subscribe to "+r.Name, err)
	}
	s.cursor = cursor
	s.savePosition(false)
	return s, nil
}

// start returns the reader.Start at which the subscription resumes.
func (p *resumePoint) start() reader.Start {
	if p.Caught {
		return reader.Start{Kind: reader.End}
	}
	return reader.Start{Kind: reader.At, At: reader.Place{Created: p.Created, Offset: p.Offset}}
}

// Profiles reports that the subscription has no acks.
func (s *subscription) Profiles() []core.Capabilities {
	return []core.Capabilities{capabilitiesOf(s.registration.Name, &s.settings)}
}

// Receive returns as many records as the given Room allows. It does not prefetch, so the
// saved position never passes an undelivered record.
func (s *subscription) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	if s.fatalErr != nil {
		return pluginapi.Batch{}, s.fatalErr
	}
	if room.Messages <= 0 || room.Bytes <= 0 {
		<-ctx.Done()
		return pluginapi.Batch{}, context.Cause(ctx)
	}
	got, err := s.cursor.Next(ctx, s.batcher.capBatchSize(room.Messages), min(room.Bytes, maxBatchBytes))
	b := pluginapi.Batch{CaughtUp: got.CaughtUp}
	b.Deliveries, b.Memory = s.batcher.fromCursor(s.cursor, got.Records)
	s.reports = s.reports[:0]
	for _, p := range got.Problems {
		s.reports = append(s.reports, reportOf(p))
	}
	b.Reports = s.reports
	if len(got.Records) > 0 || got.CaughtUp {
		s.savePosition(got.CaughtUp)
	}
	switch {
	case ctx.Err() != nil:
		return b, context.Cause(ctx)
	case err != nil:
		return b, faultOf("read "+s.registration.Name, err)
	case got.Ended:
		return b, io.EOF
	}
	return b, nil
}

// savePosition records the cursor's position, so that a restarted plugin can continue
// from there.
func (s *subscription) savePosition(caughtUp bool) {
	s.resume.update(&s.registration, s.options, s.cursor.Place(), caughtUp)
}

// Seek moves the subscription. Seeking past the end of the stream returns an error. It
// also ends the subscription, unless the replay option is set.
func (s *subscription) Seek(ctx context.Context, to pluginapi.Position) error {
	err := seekCursor(ctx, s.cursor, s.registration.Name, to)
	if err == nil {
		s.savePosition(false)
		return nil
	}
	f := faultOf("seek", err)
	if is[*reader.PositionError](err) && !s.settings.Replay {
		s.fatalErr = f
	}
	return f
}

// seekCursor moves cursor to the given position. name is the subscription's key or
// pattern. If the position comes from a delivery, seekCursor first checks that the same
// record is still in the file and that its key matches name.
func seekCursor(ctx context.Context, cursor *reader.Cursor, name string, to pluginapi.Position) error {
	start, target, err := startOfSeekTarget(to, name)
	if err != nil {
		return err
	}
	if target != nil {
		r, err := cursor.Read(ctx, target.at)
		if err != nil {
			return err
		}
		if r.Sequence != target.sequence || !matchesKey(name, r.Key) {
			return badPositionFault("there is another record at "+target.String(), "use the position of a delivery of this subscription")
		}
	}
	return cursor.Seek(ctx, start)
}

// Settle answers every verdict as unsupported, because only consumer groups have acks.
func (s *subscription) Settle(_ context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	return slices.Repeat([]pluginapi.Result{{Status: pluginapi.ResultUnsupported}}, len(vs))
}

// Close ends the subscription.
func (s *subscription) Close(context.Context) error {
	s.cursor.Close()
	return nil
}
