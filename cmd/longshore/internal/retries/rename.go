// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Renamed is the output of retries move.
type Renamed struct {
	Retries     int `json:"retries"`
	DeadLetters int `json:"dead_letters"`
	Outbox      int `json:"outbox"`
	Scheduled   int `json:"scheduled"`

	Note string `json:"-"` // a note to print on standard error
}

// Text returns the counts as a sentence.
func (m Renamed) Text() string {
	var parts []string
	if m.Retries > 0 {
		parts = append(parts, Retries.Count(m.Retries))
	}
	if m.Scheduled > 0 {
		parts = append(parts, Scheduled.Count(m.Scheduled))
	}
	if m.DeadLetters > 0 {
		parts = append(parts, DeadLetters.Count(m.DeadLetters))
	}
	if m.Outbox > 0 {
		parts = append(parts, OutboxMessages.Count(m.Outbox))
	}
	switch last := len(parts) - 1; last {
	case -1:
		return "Moved nothing.\n"
	case 0:
		return "Moved " + parts[0] + ".\n"
	default:
		return "Moved " + strings.Join(parts[:last], ", ") + " and " + parts[last] + ".\n"
	}
}

// Empty reports whether nothing was renamed.
func (m Renamed) Empty() bool { return m.Retries+m.Scheduled+m.DeadLetters+m.Outbox == 0 }

// Rename reassigns stored messages to another endpoint, subscription, destination or service. After an
// error, the result counts the messages renamed so far.
func (s *Store) Rename(ctx context.Context, m operator.Rename) (Renamed, error) {
	if m.Subscription != "" && m.Endpoint == "" {
		endpoints, err := s.endpointsOf(ctx, m.Subscription)
		if err != nil || len(endpoints) == 0 {
			return Renamed{}, err
		}
		if len(endpoints) > 1 {
			return Renamed{}, stored.NotRenamed("several endpoints have the subscription %q: add --endpoint with one of %q", m.Subscription, endpoints)
		}
		m.Endpoint = endpoints[0]
	}
	to := core.Destination{Endpoint: m.ToEndpoint}
	if m.Subscription != "" {
		to = core.Destination{Endpoint: cmp.Or(m.ToEndpoint, m.Endpoint), Name: cmp.Or(m.To, m.Subscription)}
	}
	if err := s.checkNewName(to); err != nil {
		return Renamed{}, err
	}
	n, outbox, err := s.Journal.Rename(ctx, m)
	renamed := Renamed{Retries: n.Retries, DeadLetters: n.DeadLetters, Scheduled: n.Scheduled, Outbox: outbox}
	if err == nil && !renamed.Empty() && to.Endpoint != "" {
		renamed.Note, err = s.unservedNote(ctx, to)
	}
	return renamed, err
}

// checkNewName checks that the service file, if there is one, has the new endpoint or subscription.
func (s *Store) checkNewName(to core.Destination) error {
	switch {
	case s.file == nil || to.Endpoint == "":
	case to.Name != "" && !s.file.MayHave(to.Endpoint, to.Name):
		return stored.NotRenamed("%s", s.unknownTarget("retries move", to))
	case s.file.Endpoints[to.Endpoint] == nil:
		return stored.NotRenamed("%s has no endpoint %q: use --to-endpoint with one of %q", s.file.Name(), to.Endpoint, slices.Sorted(maps.Keys(s.file.Endpoints)))
	}
	return nil
}

// unservedNote returns a note if replicas are running, but none has the target endpoint or subscription.
// This is not an error, because such a replica may start later.
func (s *Store) unservedNote(ctx context.Context, to core.Destination) (string, error) {
	if !s.hasRunningReplicas {
		return "", nil
	}
	if served, err := s.Replicated.Serves(ctx, to); served || err != nil {
		return "", err
	}
	name := fmt.Sprintf("the endpoint %q", to.Endpoint)
	if to.Name != "" {
		name = fmt.Sprintf("the subscription %q on %s", to.Name, name)
	}
	return "No running replica has " + name + ". If that name is mistyped, move the messages again.\n", nil
}

// endpointsOf returns the endpoints on which a subscription has local retries or dead letters.
func (s *Store) endpointsOf(ctx context.Context, subscription string) ([]string, error) {
	found := make(map[string]bool)
	local, localErr := s.LocalStats(ctx)
	for _, t := range local {
		if t.Subscription == subscription {
			found[t.Endpoint] = true
		}
	}
	groups, groupsErr := s.DeadLetterGroups(ctx, journal.DeadLetterFilter{Subscription: subscription})
	for _, g := range groups {
		found[g.Endpoint] = true
	}
	return slices.Sorted(maps.Keys(found)), cmp.Or(localErr, groupsErr)
}
