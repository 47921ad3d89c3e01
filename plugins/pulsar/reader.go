// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/feed"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/intake"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// reader is a subscription's registration, with its name and options parsed.
type reader struct {
	id           uint32
	name         string // the name in the registration
	options      settings.SubscribeOptions
	subscription string
	topics       []topic.Name
	pattern      *topic.Pattern // set instead of topics for a pattern subscription
	keepOrder    bool           // whether the host handles each key's messages in order
}

// readRegistration parses and checks a registration's name and options.
func (e *endpoint) readRegistration(g *pluginapi.Registration) (reader, []pluginapi.Finding) {
	r := reader{id: g.ID, name: g.Name, keepOrder: g.KeepOrder}
	if err := g.Options.Bind(&r.options); err != nil {
		return r, findingsOf(err)
	}
	var found findings
	o := &r.options
	r.subscription = cmp.Or(o.Subscription, e.settings.DefaultSubscription)
	if r.subscription == "" {
		found.add("subscription", fmt.Sprintf("the topic %s has no subscription, and there is no default_subscription", shown(g.Name)),
			"set the option subscription or the setting default_subscription")
	}
	if why := badName(o.Subscription); why != "" {
		found.add("subscription", shown(o.Subscription)+" "+why, nameFix)
	}
	if why := badName(o.ConsumerName); why != "" {
		found.add("consumer_name", shown(o.ConsumerName)+" "+why, nameFix)
	}
	if o.Pattern {
		r.readPattern(&found)
	} else {
		r.readTopics(&found)
	}
	r.checkStorage(&found)
	o.InitialPosition = cmp.Or(o.InitialPosition, r.defaultPosition())
	return r, found
}

// defaultPosition returns where a new subscription starts if its options do not say. A durable one
// reads the backlog, which it would otherwise skip silently.
func (r *reader) defaultPosition() string {
	if r.options.Temporary || r.nonPersistent() {
		return settings.PositionLatest
	}
	return settings.PositionEarliest
}

// readPattern parses the name as a pattern.
func (r *reader) readPattern(found *findings) {
	p, err := topic.ParsePattern(r.name)
	if err != nil {
		found.fault("name", err)
	} else {
		r.pattern = &p
	}
	if len(r.options.Topics) > 0 {
		found.add("topics", "cannot be combined with pattern", "remove one of them")
	}
}

// readTopics parses the name and the additional topics.
func (r *reader) readTopics(found *findings) {
	for i, name := range append([]string{r.name}, r.options.Topics...) {
		path := "name"
		if i > 0 {
			path = fmt.Sprintf("topics[%d]", i-1)
		}
		n, err := topic.Parse(name)
		switch {
		case err != nil:
			found.fault(path, err)
			if i == 0 && strings.ContainsAny(name, `*+?()[]{}|^$\`) {
				(*found)[len(*found)-1].Fix += "; if it is a pattern, set pattern: true"
			}
		case slices.ContainsFunc(r.topics, func(o topic.Name) bool { return overlap(o, n) }):
			found.add(path, shown(name)+" is already part of this subscription", "name each topic once")
		default:
			r.topics = append(r.topics, n)
		}
	}
}

// overlap reports whether two topics are equal, or one is a partition of the other.
func overlap(a, b topic.Name) bool {
	return a.Base() == b.Base() && (a.Partition == b.Partition || a.Partition == topic.NoPartition || b.Partition == topic.NoPartition)
}

// reads reports whether r receives messages published to n.
func (r *reader) reads(n topic.Name) bool {
	if r.pattern != nil {
		return r.pattern.Matches(n)
	}
	return slices.ContainsFunc(r.topics, func(o topic.Name) bool { return overlap(o, n) })
}

func (r *reader) nonPersistent() bool { return len(r.topics) > 0 && r.topics[0].NonPersistent }

const (
	needsPersistence = "does not work on a non-persistent topic"
	fixPersistence   = "use a persistent topic, or remove it"
)

// checkStorage rejects options that the topics or the subscription type cannot support.
func (r *reader) checkStorage(found *findings) {
	switch o := &r.options; {
	case slices.ContainsFunc(r.topics, func(n topic.Name) bool { return n.NonPersistent != r.nonPersistent() }):
		found.add("topics", "mixes persistent and non-persistent topics", "use a separate subscription for each kind")
	case o.ReadCompacted && counts(o.Type):
		found.add("read_compacted", "does not work with type "+o.Type, "use the type exclusive or failover")
	case o.Temporary && o.AckTimeout > 0:
		found.add("ack_timeout", "cannot be combined with temporary", "remove one of them")
	case !r.nonPersistent():
	case o.ReadCompacted:
		found.add("read_compacted", needsPersistence, fixPersistence)
	case o.AckTimeout > 0:
		found.add("ack_timeout", needsPersistence, fixPersistence)
	case o.InitialPosition == settings.PositionEarliest:
		found.add("initial_position", needsPersistence, fixPersistence)
	}
}

// source returns the subscription's capabilities, before [pluginapi.Held] adds delays.
func (r *reader) source() core.Capabilities {
	c := source(r.options.Type, time.Duration(r.options.AckTimeout))
	if r.nonPersistent() {
		return core.Capabilities{Order: c.Order}
	}
	if r.options.Temporary {
		c.Unsettled, c.Durable = core.UnsettledLost, false
	}
	return c
}

func (r *reader) feed(c *client.Client) feed.Config {
	config := feed.Config{
		Client: c, Options: r.options, Pattern: r.pattern, Topics: map[topic.Name]string{},
		Intake: intake.Config{Profile: r.source(), Prefetch: r.options.ReceiverQueue, BatchWait: batchWait},
	}
	config.Intake.Shared = r.options.Type == settings.TypeShared && !r.nonPersistent()
	config.Intake.Failover = r.options.Type == settings.TypeFailover
	config.Intake.KeepOrder = r.keepOrder && r.source().Durable && r.source().Order != core.OrderNone
	if r.options.ReadCompacted && r.source().Durable {
		// A cumulative ack is safe only if messages arrive in order, also after a failover.
		config.Intake.Cumulative, config.Intake.KeepOrder = true, true
	}
	config.Options.Subscription = r.subscription
	names := append([]string{r.name}, r.options.Topics...)
	for i, n := range r.topics {
		config.Topics[n] = names[i]
	}
	return config
}

// findings collects errors in a registration or destination.
type findings []pluginapi.Finding

func (f *findings) add(option, message, fix string) {
	*f = append(*f, pluginapi.Finding{Option: option, Message: message, Fix: fix})
}

// fault adds err as a finding about an option.
func (f *findings) fault(option string, err error) {
	bad, ok := errors.AsType[*core.Fault](err)
	if !ok {
		f.add(option, err.Error(), "see the documentation of "+option)
		return
	}
	fix := ""
	if len(bad.Diagnostics) > 0 {
		fix = bad.Diagnostics[0].Fix
	}
	f.add(option, bad.Message, fix)
}

// findingsOf converts an error from binding options.
func findingsOf(err error) []pluginapi.Finding {
	bad, ok := errors.AsType[*core.Fault](err)
	if !ok || len(bad.Diagnostics) == 0 {
		return []pluginapi.Finding{{Message: err.Error(), Fix: "see the documentation of the options"}}
	}
	return refusals(bad.Diagnostics)
}

// refusals converts diagnostics to findings.
func refusals(wrong []core.Diagnostic) findings {
	var found findings
	for _, d := range wrong {
		found.add(d.Path, d.Message, d.Fix)
	}
	return found
}

// shown quotes and shortens a name if needed.
func shown(name string) string { return fault.DisplayName(name) }
