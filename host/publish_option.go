// SPDX-License-Identifier: Apache-2.0

package host

import "time"

// PublisherOption configures a publisher; see [To]. Repeated options and invalid
// values are reported at startup.
type PublisherOption struct {
	name  string
	place place
	set   func(*publisher) *problem
}

// The bounds of a publisher's publishes in flight: enough to keep a broker that
// answers within milliseconds busy, and a third of an endpoint's publish window,
// so that one publisher does not keep the others waiting.
const (
	defaultInFlight      = 256
	defaultInFlightBytes = 4 << 20
)

// InFlight limits a publisher's unconfirmed messages, by count and by bytes of
// payload and headers. Publishing blocks at the limit. The byte limit can be
// exceeded by at most one message. Messages buffered by [Publisher.PublishWith] do
// not count. The defaults are 256 messages and 4 MiB.
func InFlight(messages int, bytes int64) PublisherOption {
	return PublisherOption{"InFlight", caller(), func(p *publisher) *problem {
		p.room.messages, p.room.bytes = messages, bytes
		return allOf(number("messages", messages, 1), number("bytes", bytes, 1))
	}}
}

// OrderedReceipts makes publishes, including failed ones, complete in the order
// they were submitted. When one is complete, so are all earlier ones. Each counts
// against [InFlight] until its turn. By default publishes complete as their
// receipts arrive.
func OrderedReceipts() PublisherOption {
	return PublisherOption{"OrderedReceipts", caller(), func(p *publisher) *problem {
		p.ordered = new(receiptQueue)
		return nil
	}}
}

// PublishTimeout sets a publisher's default for [WithTimeout]. Without it there is
// no timeout.
func PublishTimeout(d time.Duration) PublisherOption {
	return PublisherOption{"PublishTimeout", caller(), func(p *publisher) *problem {
		p.limit = d
		return atLeast(d, 1)
	}}
}

// PublishContentType sets a publisher's default for [WithContentType].
func PublishContentType(t string) PublisherOption {
	return PublisherOption{"PublishContentType", caller(), func(p *publisher) *problem {
		p.contentType = t
		if t == "" {
			return &problem{"is empty", "name a content type, or omit the option"}
		}
		return nil
	}}
}

// PublishMiddleware wraps one publisher with ms, the first outermost, inside any
// [WithPublishMiddleware]. [To] builds the chain.
func PublishMiddleware(ms ...func(PublishNext) PublishNext) PublisherOption {
	return PublisherOption{"PublishMiddleware", caller(), func(p *publisher) *problem {
		p.middleware = ms
		return nil
	}}
}

// apply sets the options and reports what is wrong with them.
func (p *publisher) apply(opts []PublisherOption) {
	given := make(map[string]place, len(opts))
	wrong := func(option string, c *problem, ps ...place) {
		p.host.report(Finding{Endpoint: p.to.Endpoint, Option: option, Message: c.message, Fix: c.fix, Places: places(ps...)})
	}
	for _, o := range opts {
		if o.set == nil {
			continue
		}
		if first, twice := given[o.name]; twice {
			wrong(o.name, &problem{"given twice", "keep one of them"}, first, o.place)
			continue
		}
		given[o.name] = o.place
		if c := o.set(p); c != nil {
			wrong(o.name, c, o.place)
		}
	}
	var c *problem
	if _, c = publishChain(p.middleware); c != nil {
		wrong("PublishMiddleware", c, given["PublishMiddleware"])
		return
	}
	ms := append(append([]func(PublishNext) PublishNext(nil), p.host.options.middleware...), p.middleware...)
	p.first, _ = publishChain(ms) // those of the host are checked with its options
	p.first = p.host.options.tracedPublish(p.first)
}
