// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// usage lists an endpoint's subscriptions and destinations.
type usage struct {
	request *transportpb.InspectRequest
	users   [][]destinationUser // for each of request.Destinations, the subscriptions and publishers that declared it
}

// destinationUser is the subscription or publisher that declared a destination.
type destinationUser struct {
	sub      *servedSubscription // the declaring subscription, which may be on any endpoint; nil for a publisher
	option   string              // the name of the rule, or "To" for a publisher
	location location
}

// newFinding returns a finding with the declaring rule and its location filled in. The
// argument is the destination's endpoint.
func (u destinationUser) newFinding(a *attachedEndpoint) Finding {
	f := a.newFinding()
	if u.sub != nil {
		f = u.sub.newFinding()
	}
	f.Option, f.Places = u.option, locationStrings(u.location)
	return f
}

// collectUsage builds each endpoint's Inspect request, and reports destinations that
// are incomplete or on an unknown endpoint.
func (r *run) collectUsage() []Finding {
	for _, a := range r.endpoints {
		a.usage.request = &transportpb.InspectRequest{}
		for i, s := range a.subs {
			s.id = uint32(i)
			a.usage.request.Registrations = append(a.usage.request.Registrations, s.registration())
		}
	}
	var found []Finding
	want := func(u destinationUser, to core.Destination, p transportpb.Purpose) {
		f := r.addDestination(u, to, p)
		if f != nil && (u.sub == nil || !alreadyReported(found, *f, u.sub.rules().defaulted[u.option])) {
			found = append(found, *f)
		}
	}
	for _, s := range r.subs {
		rules := s.rules()
		if on := rules.replyOn; on != nil && on.host != r.host {
			f := s.newFinding()
			f.Option, f.Message, f.Fix = "ReplyOn", fmt.Sprintf("endpoint %s belongs to another host", on.name), "use an endpoint of this host"
			found = append(found, f)
		}
		if d := s.resolve(rules.deadLetter); !d.IsZero() {
			want(s.destinationUser("DeadLetterTo"), d, transportpb.Purpose_PURPOSE_DEAD_LETTER)
		}
		if d := s.resolve(rules.retryTo); !d.IsZero() {
			want(s.destinationUser("RetryTo"), d, transportpb.Purpose_PURPOSE_RETRY)
		}
		for _, d := range rules.publishes {
			want(s.destinationUser("Publishes"), s.resolve(d), transportpb.Purpose_PURPOSE_APPLICATION)
		}
		if d := s.forwardTarget(); !d.IsZero() {
			want(s.destinationUser("Forward"), d, transportpb.Purpose_PURPOSE_APPLICATION)
			found = append(found, s.prepareForwardOptions(d)...)
		}
		if d := s.resolve(rules.replyTo); !d.IsZero() && s.config.handler.funcName == "HandleReply" {
			want(s.destinationUser("ReplyTo"), d, transportpb.Purpose_PURPOSE_REPLY)
		}
	}
	for _, p := range r.host.publishers {
		want(destinationUser{option: "To", location: p.location}, p.to, transportpb.Purpose_PURPOSE_APPLICATION)
	}
	return found
}

// resolve fills in the subscription's endpoint if d names none.
func (s *servedSubscription) resolve(d core.Destination) core.Destination {
	if d.Name != "" && d.Endpoint == "" {
		d.Endpoint = s.endpoint.config.name
	}
	return d
}

// registration describes the subscription to its plugin. With local retries it omits
// the retry policy, because the transport takes no part in retrying.
func (s *servedSubscription) registration() *transportpb.Registration {
	r := &transportpb.Registration{
		Id: s.id, Name: s.config.name, Options: s.options, Batch: s.config.handler.funcName == "HandleBatch", Decoded: s.config.handler.decoded,
		KeepOrder: s.rules().keepOrder, KeepsDeadLetters: s.deadLetterName() != "",
		Workers: uint32(max(s.rules().workers, 1)), MaxWindow: uint32(min(s.maxWindow().Messages, math.MaxUint32)),
	}
	rules := s.rules()
	// Without a limit, the first failure is a dead letter, so there are no retries for the transport to refuse.
	neverRetries := !rules.lossy && r.KeepsDeadLetters && !s.limits().Limited()
	if !s.requestsLocalRetries() && !neverRetries {
		r.Attempts, r.DeadLetter, r.RetryTo = rules.maxAttempts, s.deadLetterName(), s.formatDestination(rules.retryTo)
		r.Backoff, r.Elapsed = int64(rules.backoff.longest), int64(rules.maxElapsed)
	}
	return r
}

// formatDestination formats a destination for the plugin: "name", or "name@endpoint" if it is
// on another endpoint.
func (s *servedSubscription) formatDestination(d core.Destination) string {
	if d.Endpoint == "" || d.Endpoint == s.endpoint.config.name {
		return d.Name
	}
	return d.String()
}

func (s *servedSubscription) destinationUser(rule string) destinationUser {
	return destinationUser{sub: s, option: rule, location: s.locationOf(rule)}
}

func (top *topology) addDestination(u destinationUser, to core.Destination, p transportpb.Purpose) *Finding {
	if to.Name == "" {
		if u.sub != nil {
			return nil // already reported by the rule
		}
		return &Finding{
			Option: u.option, Places: locationStrings(u.location),
			Message: "a publisher names no destination", Fix: "create one with endpoint.To(\"name\")",
		}
	}
	a := top.byName[to.Endpoint]
	if a == nil {
		f := Finding{Option: u.option, Places: locationStrings(u.location)}
		if u.sub != nil {
			f.Endpoint, f.Subscription = u.sub.endpoint.config.name, u.sub.config.name
		}
		f.Message = fmt.Sprintf("the endpoint of %v is not attached", to)
		f.Fix = fmt.Sprintf("attach an endpoint named %q, or use another endpoint", to.Endpoint)
		if to.Endpoint == "" {
			f.Message, f.Fix = fmt.Sprintf("%v names no endpoint", to), "create it with endpoint.To"
		}
		return &f
	}
	i := slices.IndexFunc(a.usage.request.Destinations, func(t *transportpb.Target) bool {
		return t.GetName() == to.Name && t.GetPurpose() == p
	})
	if i < 0 {
		i = len(a.usage.users)
		a.usage.request.Destinations = append(a.usage.request.Destinations, &transportpb.Target{Name: to.Name, Purpose: p})
		a.usage.users = append(a.usage.users, nil)
	}
	a.usage.users[i] = append(a.usage.users[i], u)
	if u.sub != nil && u.sub.endpoint == a {
		t := a.usage.request.Destinations[i]
		t.For = append(t.For, u.sub.id)
	}
	return nil
}

// inspect sends the endpoint's usage to the plugin and checks that the response matches
// it.
func (a *attachedEndpoint) inspect(ctx context.Context, l link.Link) (*transportpb.InspectResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, a.run.opts.startTimeout)
	defer cancel()
	r, err := l.Inspect(ctx, a.usage.request)
	if err != nil {
		return nil, err
	}
	if n, want := len(r.GetRegistrations()), len(a.usage.request.Registrations); n != want {
		return nil, &endpoint.ProtocolError{Detail: fmt.Sprintf("Inspect answered for %d registrations of %d", n, want)}
	}
	if n, want := len(r.GetDestinations()), len(a.usage.request.Destinations); n != want {
		return nil, &endpoint.ProtocolError{Detail: fmt.Sprintf("Inspect answered for %d destinations of %d", n, want)}
	}
	for _, t := range r.GetDestinations() {
		for _, id := range append(slices.Clone(t.GetReturnsTo()), t.GetExactly()...) {
			if int(id) >= len(a.subs) {
				return nil, &endpoint.ProtocolError{Detail: fmt.Sprintf("Inspect names registration %d of %d", id, len(a.subs))}
			}
		}
	}
	return r, nil
}

// targetReport returns the plugin's report on a destination, or nil if it was not inspected
// at startup.
func (top *topology) targetReport(to core.Destination, p transportpb.Purpose) *transportpb.TargetReport {
	a := top.byName[to.Endpoint]
	if a == nil {
		return nil
	}
	for i, t := range a.usage.request.GetDestinations() {
		if t.GetName() == to.Name && t.GetPurpose() == p && i < len(a.targetReports) {
			return a.targetReports[i]
		}
	}
	return nil
}
