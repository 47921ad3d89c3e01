// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
)

// storeOverhead is how many bytes a stream counts for a message beyond its subject, headers and
// payload.
const storeOverhead = 34

// An explanation returns the fault to report for a refused message.
type explanation func(*nats.Msg) error

// fail reports the receipt of a message whose publish failed in the client or the server.
func (p *publisher) fail(m *nats.Msg, err error) {
	api, _ := errors.AsType[*jetstream.APIError](err)
	switch {
	case errors.Is(err, jetstream.ErrNoStreamResponse):
		p.refuse(m, p.explainNoAnswer)
	case hasCode(err, codeStoreFailed) && strings.HasPrefix(api.Description, "maximum bytes"):
		p.refuse(m, func(subject string) explanation { return p.explainNoRoom(subject, err) })
	default:
		p.finish(m, classify("publish to "+m.Subject, cmp.Or(context.Cause(p.session.ctx), err)))
	}
}

// refuse reports the receipt of m once lookUp has found out why it was refused. Messages for the
// same subject share the lookup, and get their receipts in order.
func (p *publisher) refuse(m *nats.Msg, lookUp func(subject string) explanation) {
	subject := m.Subject
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	p.refused[subject] = append(p.refused[subject], m)
	if len(p.refused[subject]) > 1 {
		return
	}
	p.lookups.Go(func() {
		explain := lookUp(subject)
		p.mu.Lock()
		refused := p.refused[subject]
		delete(p.refused, subject)
		p.mu.Unlock()
		for _, m := range refused {
			p.finish(m, explain(m))
		}
	})
}

// joinRefused refuses m if an earlier message on its subject was refused, and the reason is still being
// looked up. Otherwise m could be stored before the host learns of that refusal.
func (p *publisher) joinRefused(m *nats.Msg) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	earlier, waits := p.refused[m.Subject]
	if waits {
		p.refused[m.Subject] = append(earlier, m)
	}
	return waits
}

// explainNoAnswer finds out whether the subject's stream is missing or has no leader.
func (p *publisher) explainNoAnswer(subject string) explanation {
	var f *core.Fault
	switch names, err := p.session.streamNames(p.session.ctx, subject); {
	case err != nil:
		f = transient(core.FaultUnavailable, "publish to %s: no stream answered; %v", subject, err)
	case len(names) > 0:
		f = transient(core.FaultUnavailable, "publish to %s: stream %s did not answer; its servers may be down, or electing a leader", subject, names[0])
	default:
		f = noStream(subject)
		f.Transient = p.session.settings.AutoCreate
		p.mu.Lock()
		delete(p.known, firstToken(subject))
		p.mu.Unlock()
	}
	return func(*nats.Msg) error { return f }
}

// explainNoRoom finds out whether the stream is full, or the message is larger than the whole stream. The
// server's error is the same for both, but retrying an oversized message would block its subject permanently.
func (p *publisher) explainNoRoom(subject string, answer error) explanation {
	var limit int64
	if stream, err := p.session.findStream(p.session.ctx, subject, false); err == nil {
		limit = stream.CachedInfo().Config.MaxBytes
	}
	return func(m *nats.Msg) error {
		if size := int64(len(subject) + headerBytes(m) + len(m.Data) + storeOverhead); limit > 0 && size > limit {
			return fault(core.FaultTooLarge, "publish to %s: the message needs %d bytes, and the whole stream holds %d; raise its max_bytes", subject, size, limit)
		}
		return classify("publish to "+subject, answer)
	}
}
