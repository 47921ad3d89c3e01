// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"context"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// seek is a request to change the read position that the plugin has not answered yet.
type seek struct {
	to        *transportpb.Seek
	onSuccess func()

	ended      bool // the caller of Seek has received the result, or has given up
	maybeMoved bool
	err        error
}

// Seeking reports whether a caller of Seek is waiting. No handler should start then.
func (s *Source) Seeking() bool { return s.conn != nil && s.conn.seek != nil && !s.conn.seek.ended }

// Seek moves the read position, voids all earlier deliveries, and calls onSuccess with
// the lock held. Seeks run one at a time. With an error, maybeMoved reports that the
// position may have changed anyway. The caller does not hold the lock.
//
// A seek is sent after the earlier verdicts, because a late ack could remove a message that the seek should
// redeliver. It does not wait for handlers, so a handler can call it. It is not repeated after a
// plugin restart.
func (s *Source) Seek(ctx context.Context, to *transportpb.Seek, onSuccess func()) (maybeMoved bool, err error) {
	k := &seek{to: to, onSuccess: onSuccess, maybeMoved: true}
	var c *conn
	waitErr := s.o.Lock.Wait(ctx, func() bool {
		if err = s.unseekable(); err == nil && s.conn.seek == nil {
			c = s.conn
			c.seek, c.out.seek = k, to
			monitor.Signal(c.wake)
		}
		return err != nil || c != nil
	})
	if c == nil {
		return false, cmp.Or(err, waitErr)
	}
	err = s.o.Lock.Wait(ctx, func() bool { return k.ended })
	s.o.Lock.Lock()
	defer s.o.Lock.Unlock()
	if !k.ended {
		c.endSeek(err)
	}
	return k.maybeMoved && k.err != nil, k.err
}

// unseekable returns why the source cannot seek now, or nil.
func (s *Source) unseekable() error {
	switch {
	case s.intake != intakeOpen, s.status.Fault != nil: // after a fault the subscription may be reopened, so it has not ended
		return ErrDetached
	case s.status.Progress == Ended:
		return ErrEnded
	case s.conn == nil:
		return ErrDetached
	default:
		return nil
	}
}

// endSeek gives the caller of Seek its result. An unsent seek is withdrawn.
func (c *conn) endSeek(err error) {
	k := c.seek
	if k == nil || k.ended {
		return
	}
	k.ended, k.err = true, err
	if c.out.seek != nil {
		c.seek, c.out.seek, k.maybeMoved = nil, nil, false
	}
	c.sink.Wake()
	c.mu.Notify()
}

func (c *conn) onSought(a *transportpb.Sought) error {
	k, next := c.seek, a.GetNext()
	switch fault := convert.ToFault(a.GetFault()); {
	case k == nil || c.out.seek != nil:
		return c.violation("answered a seek that was not requested")
	case fault != nil:
		k.maybeMoved = next > 0
		c.endSeek(errtext.SanitizeFault(fault))
	case next == 0 || next > c.lastID+1:
		return c.violation("answered a seek with delivery %d behind delivery %d", next, c.lastID)
	default:
		c.voidBefore(next, k.to.GetKind() == transportpb.PositionKind_POSITION_KIND_BEGINNING)
		k.onSuccess()
		c.endSeek(nil)
	}
	c.seek = nil
	c.mu.Notify()
	return nil
}

// voidBefore drops unstarted deliveries from before a seek. The broker is sure to redeliver a started one
// only after a seek to the beginning. Otherwise its retry must still be published, because a duplicate is
// better than a loss.
func (c *conn) voidBefore(next uint64, rewound bool) {
	c.source.expectMore()
	c.sink.Sweep(func(i *Item) {
		if i.conn == c && i.ID < next && (rewound || i.Past == nil) { // an item with a Past is a retry, which counts as started
			i.void.Store(uint32(fate.VoidReturns))
			c.window.refund(i)
		}
	})
	for i := c.window.first; i != nil && i.ID < next; i = i.next {
		i.markVoid(rewound)
	}
}
