// SPDX-License-Identifier: Apache-2.0

package host

import "time"

// PublisherOption configures a publisher; see [To]. Repeated options and invalid
// values are reported at startup.
type PublisherOption struct {
	name     string
	location location
	set      func(*publisher) *problem
}

// The defaults of InFlight. They keep a broker with millisecond latency busy, but leave
// part of the endpoint's publish window to other publishers.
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
		p.capacity.maxMessages, p.capacity.maxBytes = messages, bytes
		return joinProblems(argAtLeast("messages", messages, 1), argAtLeast("bytes", bytes, 1))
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
		p.timeout = d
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

// apply applies opts, builds the middleware chain and reports any findings to the host.
func (p *publisher) apply(opts []PublisherOption) {
	given := make(map[string]location, len(opts))
	report := func(option string, c *problem, ps ...location) {
		p.host.addFinding(Finding{Endpoint: p.to.Endpoint, Option: option, Message: c.message, Fix: c.fix, Places: locationStrings(ps...)})
	}
	for _, o := range opts {
		if o.set == nil {
			continue
		}
		if first, twice := given[o.name]; twice {
			report(o.name, &problem{"given twice", "keep one of them"}, first, o.location)
			continue
		}
		given[o.name] = o.location
		if c := o.set(p); c != nil {
			report(o.name, c, o.location)
		}
	}
	var c *problem
	_, c = publishChain(p.middleware)
	if c != nil {
		report("PublishMiddleware", c, given["PublishMiddleware"])
		return
	}
	ms := append(append([]func(PublishNext) PublishNext(nil), p.host.options.middleware...), p.middleware...)
	p.chain, _ = publishChain(ms) // WithPublishMiddleware has already validated the host's middleware
	p.chain = p.host.options.tracedPublish(p.chain)
}
