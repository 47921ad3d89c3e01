// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/move"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// This file describes the host's endpoints for the operator tools, and for the journal, which
// records what each subscription reads.

var errEndpointDown = errors.New("its plugin is not connected: try again when the endpoint is up")

func (r *run) brokers() (all []queue.Broker) {
	for _, a := range r.endpoints {
		all = append(all, a.broker())
	}
	return all
}

func (a *attachedEndpoint) broker() queue.Broker {
	b := queue.Broker{Changeable: a.spec.GetChangesQueues(), Err: errEndpointDown}
	b.Source = stored.Source{Endpoint: a.config.name, Transport: a.spec.GetName(), Searchable: a.spec.GetListsQueues()}
	var needsSchemas bool
	if a.supervisor != nil { // the supervisor is nil during Host.Check
		b.Store = a.supervisor.QueueStore()
		if g := a.supervisor.Current(); g != nil {
			b.Link, b.Err = g.Link(), nil
			needsSchemas = g.FindsSchemas && a.run.opts.codecs.transport != nil && len(a.subs) > 0
		}
	}
	for _, s := range a.subs {
		b.Subscriptions = append(b.Subscriptions, s.describeSource(b.Source))
	}
	for _, to := range a.usage.request.GetDestinations() {
		b.Destinations = append(b.Destinations, to.GetName())
	}
	switch {
	case !a.acks():
		b.Unmovable = "the endpoint has no acks, so it cannot be drained: stop its publishers, and then deploy"
	case needsSchemas:
		b.Unmovable = "the service decodes with schemas from the old broker, so stored messages could become unreadable: " +
			"stop the publishers, and deploy once the backlog and all retries have finished"
	}
	return b
}

// recordSubscriptions adds the endpoint's subscriptions to the journal, and returns all that the journal has
// for it. It does nothing unless the transport prunes subscriptions.
func (a *attachedEndpoint) recordSubscriptions(ctx context.Context) (recorded []*transportpb.Queue) {
	if !a.spec.GetPrunesSubscriptions() || len(a.subs) == 0 {
		return nil
	}
	all, err := a.run.durable.Sources().AddSubscribed(ctx, new(a.broker()))
	if err != nil && ctx.Err() == nil {
		a.log.Warn("could not update the journal's list of subscriptions, so former ones may stay at the broker",
			"error", err, "fix", "restart the service once the journal works")
	}
	for _, source := range all {
		recorded = append(recorded, &transportpb.Queue{Name: source.Subscription, Group: source.Group})
	}
	return recorded
}

// describeSource takes a description of the endpoint, and adds the subscription's details to it.
func (s *servedSubscription) describeSource(source stored.Source) stored.Source {
	source.Subscription, source.Address, source.GroupUnknown = s.config.name, s.ownAddress().Name, s.group == nil
	if s.group != nil {
		source.Group = *s.group
	}
	source.Temporary, source.Inbox, source.KeyFunc = s.isTemporary(), s.hasInbox(), s.rules().keyFunc != nil
	source.SharedQueue = s.sharedQueue
	if !source.Temporary && s.leavesDeadLettersToBroker() {
		source.Unmovable = fmt.Sprintf("subscription %q leaves its dead letters to the broker, which a stored message cannot reach: "+
			"deploy it with StoreDeadLetters or DeadLetterTo (dead_letter in a service file)", s.config.name)
	}
	return source
}

// acks reports whether any of the endpoint's subscriptions has acks. Without subscriptions, it
// reports whether the transport supports them.
func (a *attachedEndpoint) acks() bool {
	if len(a.subs) == 0 {
		return slices.ContainsFunc(convert.ToProfiles(a.spec.GetCeilings()), hasAcks)
	}
	return slices.ContainsFunc(a.subs, func(s *servedSubscription) bool { return slices.ContainsFunc(s.profiles, hasAcks) })
}

func hasAcks(c core.Capabilities) bool { return c.Ack != core.AckNone }

// isTemporary reports whether the broker keeps nothing for the subscription once the host has gone.
func (s *servedSubscription) isTemporary() bool {
	return s.temporary || !slices.ContainsFunc(s.profiles, func(c core.Capabilities) bool { return hasAcks(c) && c.Unsettled != core.UnsettledLost })
}

func (s *servedSubscription) leavesDeadLettersToBroker() bool {
	return !s.policy.DeadLetter && !s.policy.Local &&
		slices.ContainsFunc(s.profiles, func(c core.Capabilities) bool { return c.Reject == core.RejectDeadLetters })
}

// movable returns the parts of the endpoint that "longshore move" uses. Call it after the
// subscriptions have been built.
func (a *attachedEndpoint) movable() *move.Endpoint {
	_, names := a.declaredDestinations()
	e := &move.Endpoint{
		Name: a.config.name, Log: a.log, Window: a.window, Destinations: names,
		Broker: a.broker, MayReceive: a.mayReceive, Refusal: a.refusalOf,
	}
	for _, s := range a.subs {
		e.Subscriptions = append(e.Subscriptions, &move.Subscription{
			Consumer: s.consumer, Collects: s.rules().collectFor != nil, LocalRetries: s.policy.Local, OrderKey: s.orderKey, Status: s.moveStatus,
		})
	}
	return e
}

func (a *attachedEndpoint) mayReceive(destination string) bool {
	for i, target := range a.usage.request.GetDestinations() {
		if target.GetName() == destination && i < len(a.targetReports) {
			return len(a.targetReports[i].GetReturnsTo()) > 0
		}
	}
	return true
}

// refusalOf returns why the transport would refuse a stored message, or "".
func (a *attachedEndpoint) refusalOf(ctx context.Context, out *frame.Outgoing) (string, error) {
	dest, refused := a.lookUpDestination(ctx, a.config.To(out.Message.Name))
	if refused != nil {
		return refused.Error(), nil //nolint:nilerr // the refusal is the result
	}
	if dest.capsAssumed {
		return "", errEndpointDown
	}
	if dest.caps.Headers == core.HeadersNone { // the outbox also omits the ID header for such a destination
		out.Message.Headers = out.Message.Headers.Without(core.IDHeader)
	}
	dest.caps.Compresses = false // apply the size limit, because the compressed size is unknown here
	if fault := dest.validate(out); fault != nil {
		return fault.Error(), nil
	}
	return "", nil
}

func (s *servedSubscription) moveStatus() (open bool, stats *transportpb.SubscriptionStats) {
	state := s.consumer.State()
	_, problem := s.problem(&state)
	return problem == "" && !state.Ended && s.endpoint.supervisor.Ready(), s.stream.Stats()
}

// orderKey returns m's key under KeepOrder, or "" if the key function fails. That failure is
// reported later, on the message's first attempt.
func (s *servedSubscription) orderKey(m *core.Message) (key string) {
	switch rules := s.rules(); {
	case !rules.keepOrder:
	case rules.keyFunc == nil:
		key = m.Headers.Value(rules.keyHeader)
	default:
		_, _ = guard.Isolate(func() { key, _ = rules.keyFunc(m) })
	}
	return key
}
