// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"container/list"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/pluginapi"
)

type state uint8

const (
	finished  state = iota
	queued          // waiting for Receive
	delivered       // delivered to the host and not yet settled
	held            // waiting for a delayed retry
	released        // released by the host without an ack; the ack timeout will retry it
)

// delivery is one attempt at a message. A pointer to it is the handle that the host settles.
type delivery struct {
	entry    *entry // the entry that holds the message; nil on non-persistent topics
	id       lib.MessageID
	content  pluginapi.Delivery // the message for the host; kept after Receive only for ordered retries
	size     int
	arrival  uint64 // the sort key for the queue; unchanged by a rewind
	state    state
	deadline time.Time
	element  *list.Element // the delivery's element in Intake.inFlight
	rewound  bool          // true if the delivery was voided because an earlier message was retried
	acked    bool

	reassigned bool // true if the delivery was voided because another consumer may now have the message
}

func (d *delivery) outstanding() bool { return d.state == delivered || d.state == held }
func (d *delivery) slot() *slot       { return d.entry.slot(d.id) }

// setState moves d to another state, and updates everything that depends on it.
func (in *Intake) setState(d *delivery, to state) {
	in.count(d, -1)
	d.state = to
	in.count(d, +1)
	if d.element != nil && to != released {
		in.inFlight.Remove(d.element)
		d.element = nil
	}
	if to == finished || to == delivered && !in.config.Profile.Rewinds {
		d.content = pluginapi.Delivery{}
	}
	if e := d.entry; e != nil {
		if to == finished && d.slot().current == d {
			d.slot().current = nil
		}
		if e.nackTimer != nil && e.busy == 0 {
			e.nack(d.id)
		}
		e.lane.retire(e)
	}
}

func (in *Intake) count(d *delivery, sign int) {
	if d.state == queued {
		in.queuedBytes += sign * d.size
	}
	if d.state == finished || d.entry == nil {
		return
	}
	d.entry.live += sign
	if d.state == delivered {
		in.delivered += sign
	}
	if d.state == queued || d.state == delivered {
		d.entry.busy += sign
	}
	if in.config.Profile.Rewinds {
		in.retained += sign * d.size
	}
}

func (in *Intake) enqueue(d *delivery) {
	if d.entry != nil {
		d.slot().current = d
	}
	in.setState(d, queued)
	in.queue = append(in.queue, d)
}

func (in *Intake) deliver(d *delivery, now time.Time) pluginapi.Delivery {
	out := d.content
	out.Handle = d
	if d.entry == nil {
		in.setState(d, finished)
		return out
	}
	in.setState(d, delivered)
	d.entry.lane.scope = out.Scope
	if p := &in.config.Profile; p.MaxHold > 0 || p.Rewinds {
		d.deadline, d.element = now.Add(p.MaxHold), in.inFlight.PushBack(d)
	}
	return out
}
