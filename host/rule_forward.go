// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/naming"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Forward publishes each successfully handled message to d and acks it once the
// publish is confirmed. If the publish fails, the message is retried. The message
// is sent as received, minus the x-ruststream-retry-count and x-longshore-*
// headers; see [core.SchemaHeader] for an exception. Use [Message.Replace] to change the
// payload. With Forward the handler may be nil.
//
// Some brokers refuse a bad message with the same error as a full queue. That message then blocks its
// destination until you park or cancel it with "longshore retries".
func Forward(d core.Destination, opts ...ForwardOption) Rule {
	return Rule{"Forward", caller(), func(s *ruleSet) *problem {
		rules := forwardRules{forward: d}
		for _, apply := range opts {
			if err := apply(&rules); err != nil {
				return &problem{message: err.Error()}
			}
		}
		s.forwardRules = rules
		return checkHasName(d)
	}}
}

// ForwardOption configures [Forward].
type ForwardOption func(*forwardRules) error

// ForwardByTemplate makes the destination's name a [naming.Template] that is expanded for each
// message. If that fails, the outcome is [NeverRetry]. By default the name is used as it is.
func ForwardByTemplate() ForwardOption {
	return func(r *forwardRules) (err error) {
		r.forwardTemplate, err = naming.Parse(r.forward.Name)
		return err
	}
}

// ForwardMessageOptions sets the transport's options for forwarded messages, as [WithOptions]
// does for a publish.
func ForwardMessageOptions(options any) ForwardOption {
	return func(r *forwardRules) error {
		r.forwardOptions = options
		return nil
	}
}

// forwardRules is the part of a ruleSet that Forward sets.
type forwardRules struct {
	forward         core.Destination
	forwardTemplate *naming.Template // nil for a fixed name
	forwardOptions  any
}

// patternSyntax matches the characters of a subscription's name that may be wildcards.
var patternSyntax = regexp.MustCompile(`[^\pL\pN _./:-]+`)

// forwardTarget returns the Forward destination to validate at startup. A template is
// expanded with example values. If it forwards to the subscription's own endpoint, the
// example uses the subscription's name, so that the checks can detect a loop.
func (s *servedSubscription) forwardTarget() core.Destination {
	to := s.resolve(s.rules().forward)
	if t := s.rules().forwardTemplate; t != nil {
		name := ""
		if to.Endpoint == s.endpoint.config.name {
			name = patternSyntax.ReplaceAllString(s.config.name, "example")
		}
		to.Name = t.Example(name)
	}
	return to
}

// prepareForwardOptions encodes and validates the Forward rule's message options. It
// also adds them to the Inspect request, because they can change the destination's
// guarantees.
func (s *servedSubscription) prepareForwardOptions(to core.Destination) []Finding {
	a, options := s.endpoint.run.byName[to.Endpoint], s.rules().forwardOptions
	if options == nil || a == nil || a.publishSchema == nil {
		return nil
	}
	at := s.destinationUser("Forward").newFinding(a)
	encoded, err := encodeSettings(options)
	if err != nil {
		at.Message, at.Err = err.Error(), err
		return []Finding{at}
	}
	s.forwardOptions = convertToSchema(options, encoded, a.spec.GetPublishSchema())
	if found := checkSettings(at, "Forward.options", a.publishSchema, s.forwardOptions, nil); len(found) > 0 {
		return found
	}
	for _, t := range a.usage.request.Destinations {
		if t.Name == to.Name && t.Purpose == transportpb.Purpose_PURPOSE_APPLICATION {
			t.Options = s.forwardOptions
		}
	}
	return nil
}

// checkRenamedRetries rejects retries that would break a Forward template. A retry copy
// arrives under the name of the retry destination. A template that uses the message's
// name would therefore forward it to the wrong place.
func (top *topology) checkRenamedRetries() []Finding {
	copies := edgeKind{purpose: transportpb.Purpose_PURPOSE_RETRY, to: func(s *servedSubscription) core.Destination { return s.retryRoute.To }}
	usesName := func(s *servedSubscription) bool { t := s.rules().forwardTemplate; return t != nil && t.UsesName() }
	var found []Finding
	for _, s := range top.subs {
		readers, _ := top.readers(s, copies)
		if s.retryRoute.To.Name == s.config.name || s.retryRoute.To == s.ownAddress() || !slices.ContainsFunc(readers, usesName) {
			continue
		}
		f := s.destinationUser("RetryTo").newFinding(s.endpoint)
		f.Message = fmt.Sprintf("retries are renamed to %s, so a template that uses the name would forward them to the wrong destination", s.retryRoute.To.Name)
		f.Fix = "keep each message's name with RetryToFunc, or use only headers in the template"
		found = append(found, f)
	}
	return found
}
