// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"slices"

	"github.com/longshore-go/longshore/core"
)

// Trace connects the spans of a message's attempts. Its fields are W3C traceparent values,
// or empty.
type Trace struct {
	Failed string // the previous attempt, if the broker redelivered the message
	Span   string // this attempt
}

// Span returns the traceparent of the attempt, or "".
func (d *Delivery) Span() string {
	if d.Trace == nil {
		return ""
	}
	return d.Trace.Span
}

// recallSpan links a redelivery to its previous attempt.
func (h *history) recallSpan(d *Delivery) {
	if span, ok := h.spans.get(d.Identity); ok {
		h.spans.forget(d.Identity)
		d.Trace = &Trace{Failed: span}
	}
}

// passSpan leaves the span of a failed attempt where the next one finds it: in the copy's
// headers, or else in the history. Tracing must not push a copy over its destination's limits.
func (p planner) passSpan() {
	d := &p.Delivery
	span := d.Span()
	switch {
	case span == "", p.retriesLocally():
	case p.run.copy != nil:
		m := &p.run.copy.Out.Message
		m.Headers = m.Headers.Without(core.FailedSpanHeader)
		AddIfFits(m, p.decision.route().Caps, core.Header{Name: core.FailedSpanHeader, Value: []byte(span)})
	case len(d.Identity) > 0:
		p.e.history.spans.update(d.Identity, func(string) string { return span })
	}
}

// AddIfFits adds a header to m, unless m has it or the destination would refuse the result.
// It leaves the array behind m.Headers unchanged.
func AddIfFits(m *core.Message, to core.Publishing, h core.Header) bool {
	with := *m
	with.Headers = append(slices.Clip(m.Headers), h)
	if m.Headers.Has(h.Name) || !to.Headers.Carries(h) ||
		to.MaxHeaders > 0 && len(with.Headers) > to.MaxHeaders || to.MaxBytes > 0 && int64(with.Size()) > to.MaxBytes {
		return false
	}
	*m = with
	return true
}
