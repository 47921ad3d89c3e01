// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

// UnknownNames returns a note with the known names if neither the journal nor the service file
// has the endpoint or the subscription. An empty name is not checked.
func (s *Store) UnknownNames(ctx context.Context, endpoint, subscription string) (note string, err error) {
	if endpoint == "" && subscription == "" {
		return "", nil
	}
	endpoints, subscriptions := map[string]bool{}, map[string]bool{}
	add := func(endpoint, subscription string) { endpoints[endpoint], subscriptions[subscription] = true, true }
	if s.file != nil {
		for name := range s.file.Endpoints {
			add(name, "")
		}
		for _, sub := range s.file.Subscriptions {
			add(sub.From, sub.Name)
		}
	}
	groups, groupsErr := s.DeadLetterGroups(ctx, journal.DeadLetterFilter{})
	for _, g := range groups {
		add(g.Endpoint, g.Subscription)
	}
	local, localErr := s.LocalStats(ctx)
	for _, t := range local {
		add(t.Endpoint, t.Subscription)
	}
	copies, copiesErr := s.Stats(ctx)
	for _, t := range copies {
		add(t.Endpoint, "")
	}
	outbox, outboxErr := s.outboxTotals(ctx)
	for _, t := range outbox {
		add(t.Endpoint, "")
	}
	brokers, sourcesErr := s.Recorded(ctx)
	for _, b := range brokers {
		add(b.Endpoint, "")
		for _, source := range b.Subscriptions {
			add("", source.Subscription)
		}
	}
	err = cmp.Or(groupsErr, localErr, copiesErr, outboxErr, sourcesErr)
	// The journal does not count copies by subscription. Search for this name, then sample a page for others.
	for _, f := range []journal.Filter{{Subscription: subscription}, {}} {
		if err == nil && len(copies) > 0 && subscription != "" && !subscriptions[subscription] {
			var page []journal.Entry
			page, err = s.List(ctx, f, "", batchSize)
			for _, e := range page {
				add("", e.Copy.Subscription)
			}
		}
	}
	return unknownName("endpoint", endpoint, endpoints) + unknownName("subscription", subscription, subscriptions), err
}

func unknownName(kind, name string, known map[string]bool) string {
	delete(known, "")
	if name == "" || known[name] || len(known) == 0 {
		return ""
	}
	return fmt.Sprintf("Nothing is stored for the %s %q. Known %ss: %q.\n", kind, name, kind, slices.Sorted(maps.Keys(known)))
}

// CheckTargets checks that the service file, if there is one, has the subscriptions that a replay
// would go to. It returns an error for a target that the user named, and a note otherwise.
func (s *Store) CheckTargets(ctx context.Context, f journal.DeadLetterFilter, o dlq.ReplayOptions) (note string, err error) {
	named := o.ToSubscription != "" || o.ToEndpoint != ""
	if s.file == nil || s.hasRunningReplicas && !named {
		return "", nil
	}
	var missing core.Destination
	// Try a broader filter first. It reads only counters, and usually makes the slower search with f unnecessary.
	for _, f := range []journal.DeadLetterFilter{{Group: f.Group, Endpoint: f.Endpoint, Subscription: f.Subscription}, f} {
		groups, err := s.DeadLetterGroups(ctx, f)
		if err != nil || !slices.ContainsFunc(groups, func(g journal.DeadLetterGroup) bool {
			missing = core.Destination{Endpoint: cmp.Or(o.ToEndpoint, g.Endpoint), Name: cmp.Or(o.ToSubscription, g.Subscription)}
			return !s.file.MayHave(missing.Endpoint, missing.Name)
		}) {
			return "", err
		}
	}
	text := s.unknownTarget("dlq replay", missing)
	if named {
		return "", fmt.Errorf("%w: %s", ErrUnknownTarget, text)
	}
	return text + "\n", nil
}

// unknownTarget returns the message for a subscription that the service file lacks, with the valid flags.
func (s *Store) unknownTarget(command string, missing core.Destination) string {
	var known []string
	for _, sub := range s.file.Subscriptions {
		known = append(known, fmt.Sprintf("--to %q --to-endpoint %s", sub.Name, sub.From))
	}
	return fmt.Sprintf("%s has no subscription %q on the endpoint %q. Use %s with one of:\n  %s",
		s.file.Name(), missing.Name, missing.Endpoint, command, strings.Join(known, "\n  "))
}

// ErrUnknownTarget means that a replay names a subscription that the service file lacks.
var ErrUnknownTarget = errors.New("nothing was replayed")
