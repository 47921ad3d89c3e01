// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/queueid"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// Inspect reports the capabilities of subscriptions and destinations, and rejects those
// that cannot work.
func (e *endpoint) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	e.readers, e.dead, e.schemas = nil, nil, nil
	var in pluginapi.Inspection
	for i := range u.Registrations {
		in.Registrations = append(in.Registrations, e.inspectRegistration(&u.Registrations[i]))
	}
	e.share(in.Registrations)
	for i := range u.Destinations {
		in.Destinations = append(in.Destinations, e.inspectTarget(&u.Destinations[i]))
	}
	return in
}

// inspectRegistration checks a subscription and records it if it is valid.
func (e *endpoint) inspectRegistration(g *pluginapi.Registration) pluginapi.RegistrationReport {
	r, found := e.readRegistration(g)
	if len(found) == 0 && !r.nonPersistent() {
		found = r.checkPolicy(g)
	}
	if len(found) == 0 {
		found = e.checkConflicts(&r)
	}
	if len(found) > 0 {
		return pluginapi.RegistrationReport{Findings: found}
	}
	e.readers = append(e.readers, r)
	profile := r.source()
	if !r.nonPersistent() {
		profile = pluginapi.HeldCapabilities(profile)
	}
	return pluginapi.RegistrationReport{Profiles: []core.Capabilities{profile}, Findings: r.risks(), Queues: e.queueIDs(&r), Group: r.subscription}
}

// queueIDs identifies r's subscription on each of its topics, or on its pattern.
func (e *endpoint) queueIDs(r *reader) (ids []string) {
	for _, address := range e.address.Hosts {
		if r.pattern != nil {
			ids = append(ids, queueid.New(address, r.subscription, r.pattern.String()))
		}
		for _, name := range r.topics {
			ids = append(ids, queueid.New(address, r.subscription, name.String()))
		}
	}
	return ids
}

// risks returns the ways in which the subscription's name and options lose messages.
func (r *reader) risks() []pluginapi.Finding {
	const lost = "a restart loses unacked messages, and those sent while the service is down"
	var found findings
	if r.nonPersistent() {
		found.add("name", "the topic is not persistent, so "+lost, "use a persistent topic")
	}
	if r.options.Temporary {
		found.add("temporary", lost, "remove it")
	}
	for i := range found {
		found[i].Risk = true
	}
	return found
}

// checkPolicy checks the retry policy. An attempt limit needs a dead-letter destination, and a
// subscription type whose deliveries the broker counts.
func (r *reader) checkPolicy(g *pluginapi.Registration) []pluginapi.Finding {
	var found findings
	about := fmt.Sprintf("the subscription %s to %s", shown(r.subscription), shown(r.name))
	capped := g.Attempts > 0 || g.Elapsed > 0
	if g.RetryTo != "" {
		found.add("RetryTo", about+" is retried by the broker, so it publishes no retry copies",
			"remove RetryTo, and set MaxAttempts and DeadLetterTo")
	}
	switch {
	case !counts(r.options.Type) && (capped || g.DeadLetter != ""):
		found.add("type", fmt.Sprintf("%s is %s, so the broker does not count its deliveries", about, r.options.Type),
			"use the type shared or key_shared, or remove MaxAttempts, MaxElapsed and DeadLetterTo")
	case capped && g.DeadLetter == "":
		found.add("DeadLetterTo", about+" has a retry limit but no dead letter, so failed messages would be dropped",
			"set DeadLetterTo, or remove the limit")
	case g.DeadLetter != "" && !capped:
		found.add("MaxAttempts", about+" has a dead letter but no retry limit, so it would never retry",
			"set MaxAttempts or MaxElapsed")
	}
	if limit := time.Duration(r.options.AckTimeout); limit > 0 && g.Backoff >= limit {
		found.add("ack_timeout", fmt.Sprintf("%s has a Backoff of up to %v, but the ack timeout redelivers after %v", about, g.Backoff, limit),
			"raise ack_timeout above the longest delay of Backoff, or shorten Backoff")
	}
	return found
}

// checkConflicts checks r against earlier subscriptions of the same name. The broker rejects a consumer
// of a different type, and a second exclusive consumer would wait forever.
func (e *endpoint) checkConflicts(r *reader) []pluginapi.Finding {
	var found findings
	for i := range e.readers {
		o := &e.readers[i]
		if o.subscription != r.subscription || !o.meets(r) {
			continue
		}
		both := fmt.Sprintf("%s and %s have topics in common, and both read them as the subscription %s", shown(o.name), shown(r.name), shown(r.subscription))
		switch {
		case o.options.Type != r.options.Type:
			found.add("type", fmt.Sprintf("%s, one %s, one %s", both, o.options.Type, r.options.Type),
				"give both the same type, or one of them another subscription")
		case r.options.Type == settings.TypeExclusive:
			found.add("type", both+", which is exclusive", "give one of them another subscription, or another type to both")
		default:
			continue
		}
		return found
	}
	return nil
}

// meets reports whether two readers are known to have a topic in common.
func (r *reader) meets(o *reader) bool {
	switch {
	case r.pattern != nil && o.pattern != nil:
		return r.pattern.String() == o.pattern.String()
	case r.pattern != nil:
		return slices.ContainsFunc(o.topics, r.reads)
	}
	return slices.ContainsFunc(r.topics, o.reads)
}

// share records which subscriptions compete for the same messages.
func (e *endpoint) share(reports []pluginapi.RegistrationReport) {
	for i := range e.readers {
		for k := range e.readers {
			a, b := &e.readers[i], &e.readers[k]
			if i != k && a.subscription == b.subscription && a.meets(b) {
				report := &reports[a.id]
				report.Shares = append(report.Shares, b.id)
			}
		}
	}
}

// inspectTarget reports a destination's capabilities and its subscribers.
func (e *endpoint) inspectTarget(t *pluginapi.Target) pluginapi.TargetReport {
	var found findings
	var o settings.PublishOptions
	n, err := topic.Parse(t.Name)
	if err := t.Options.Bind(&o); err != nil {
		found = findingsOf(err)
	} else {
		found = refusals(checkPublish(n, &o, &e.settings))
	}
	if err != nil {
		found.fault("name", err)
	}
	if n.NonPersistent && t.Purpose == pluginapi.PurposeDeadLetter {
		found.add("name", shown(t.Name)+" cannot store dead letters", "use a persistent topic")
	}
	if s := o.Schema; s != nil && len(found) == 0 {
		if s.File != "" {
			e.schemas = append(e.schemas, s) // save the schema for Connect, which reads its file
		} else if _, err := parseSchema(s.Type, s.Definition); err != nil {
			found.fault("schema.definition", err)
		}
	}
	report := pluginapi.TargetReport{Publishing: publishing(e.settings.MaxMessageSize), Findings: found}
	if len(found) > 0 {
		return report
	}
	p := &report.Publishing
	if n.NonPersistent {
		p.Confirms, p.Retains, p.MaxDelay = core.ConfirmHandedOver, core.RetainNothing, 0
	}
	for i := range e.readers {
		r := &e.readers[i]
		if !r.reads(n) {
			continue
		}
		report.ReturnsTo = append(report.ReturnsTo, r.id)
		if r.pattern == nil {
			report.Exactly = append(report.Exactly, r.id)
		}
		if !counts(r.options.Type) {
			report.Publishing.MaxDelay = 0 // the broker applies delays only to shared and key_shared subscriptions
		}
	}
	if t.Purpose == pluginapi.PurposeDeadLetter {
		e.inspectDead(n, &report)
	}
	return report
}

// inspectDead records a dead-letter topic that needs a subscription, or warns that it will discard messages.
func (e *endpoint) inspectDead(n topic.Name, report *pluginapi.TargetReport) {
	switch {
	case len(report.Exactly) > 0: // this service already subscribes to the topic
	case *e.settings.DeadLetterSubscription != "":
		if !slices.Contains(e.dead, n) {
			e.dead = append(e.dead, n)
		}
	default:
		report.Findings = append(report.Findings, pluginapi.Finding{
			Warning: true, Risk: true, Option: "name",
			Message: fmt.Sprintf("the dead letter %s keeps nothing while it has no subscription, and dead_letter_subscription is empty", n),
			Fix:     "set dead_letter_subscription, or create a subscription on the topic",
		})
	}
}
