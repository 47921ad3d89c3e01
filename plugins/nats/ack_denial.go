// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// ackPrefix starts the subjects of all acks, naks and lease extensions.
const ackPrefix = "$JS.ACK."

// ackDenials remembers the consumers whose acks the server has denied. Reading from such a consumer must not
// resume until the permission is restored, or its messages would run again after each ack wait. The record
// is kept across sessions, because a reconnect does not restore a permission.
//
// Startup cannot check this permission, because the form of an ack's subject depends on the server.
type ackDenials struct {
	mu         sync.Mutex
	byConsumer map[consumerID]ackDenial
}

// consumerID distinguishes a consumer from an earlier one with the same name.
type consumerID struct {
	stream, name string
	created      int64
}

type ackDenial struct {
	subject string // the ack subject that was denied last
	// acks lists the subjects of the acks to send again. It cannot outgrow the prefetch window, because
	// the subscription stops reading after a denial.
	acks []string
}

func (o *origin) id() consumerID { return consumerID{o.stream, o.name, o.created.UnixNano()} }

// deniesAckOf reports whether the denied subject is an ack subject of the consumer o.
func (d denial) deniesAckOf(o *origin) bool {
	return strings.HasPrefix(d.subject, ackPrefix) && strings.Contains(d.subject, "."+o.stream+"."+o.name+".")
}

// add records a denial if it concerns the acks of the consumer o. It saves the given acks to send them again later.
func (a *ackDenials) add(o *origin, d denial, verdicts ...pluginapi.Verdict) {
	if !d.deniesAckOf(o) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	acks := a.byConsumer[o.id()].acks
	for _, v := range verdicts {
		if h := v.Handle.(*handle); v.Kind == core.VerdictAck && h.origin.id() == o.id() {
			acks = append(acks, h.reply)
		}
	}
	a.byConsumer[o.id()] = ackDenial{subject: d.subject, acks: acks}
}

// subject returns the subject that the server last denied for a consumer, if any.
func (a *ackDenials) subject(o *origin) (subject string, denied bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	d, denied := a.byConsumer[o.id()]
	return d.subject, denied
}

// take removes a consumer's denial from the record, and returns the acks to send again.
func (a *ackDenials) take(o *origin) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer delete(a.byConsumer, o.id())
	return a.byConsumer[o.id()].acks
}

// checkAcks returns a fault while the server still denies a consumer's acks. Once they are allowed, it
// sends the denied acks again, so that their messages are not redelivered.
func (s *session) checkAcks(ctx context.Context, o *origin) error {
	subject, denied := s.ackDenials.subject(o)
	if !denied {
		return nil
	}
	if err := s.probeAck(ctx, o, subject); err != nil {
		return err
	}
	for _, ack := range s.ackDenials.take(o) {
		if err := s.conn.Publish(ack, nil); err != nil { // an empty message is an ack
			return err
		}
	}
	return s.probeAck(ctx, o, subject) // wait for the server to process the acks, or the next pull could overtake them
}

// probeAck returns a fault if the server still denies an ack's subject. It tests this by extending the
// message's lease, which needs the same permission and is harmless.
func (s *session) probeAck(ctx context.Context, o *origin, subject string) error {
	const inProgress = "+WPI"
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := call(ctx, s, o.stream+"."+o.name, func(ctx context.Context) (*nats.Msg, error) {
		return s.conn.RequestWithContext(ctx, subject, []byte(inProgress))
	})
	if errors.Is(err, nats.ErrNoResponders) || errors.Is(err, context.DeadlineExceeded) {
		return nil // a missing response is not a denial: an upgraded server may no longer listen on the old subject
	}
	return err
}
