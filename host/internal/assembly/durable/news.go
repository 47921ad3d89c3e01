// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"cmp"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// News returns what the other replicas need to learn from this one: the crashes that it has noticed, the
// messages in its memory, and the counts of the subscriptions that some replica does not run.
func (s *Status) News(own []diagnosis.Pending) (news diagnosis.News) {
	if len(s.Replicas) < 2 {
		return news
	}
	var empty []diagnosis.Pending
	for _, p := range own {
		lacks := func(r shared.Replica) bool { return !slices.Contains(r.Subscriptions, subscriptionOf(&p)) }
		switch {
		case p.Snoozed == 0 && !slices.ContainsFunc(s.Replicas, lacks):
		case p.IsEmpty():
			empty = append(empty, p)
		default:
			news.Pending = append(news.Pending, p)
		}
	}
	news.Pending = append(news.Pending, empty...) // last, because a long report is cut
	news.Crashed = s.Crashes(nil)
	return news
}

// Pending adds the other replicas' reports to this replica's counts. The result starts with the subscriptions
// of own, in the same order, and continues with those that only other replicas run.
func (s *Status) Pending(own []diagnosis.Pending, others []diagnosis.Report) []diagnosis.Pending {
	all, index := slices.Clone(own), make(map[core.Destination]int)
	for i := range all {
		index[subscriptionOf(&all[i])] = i
	}
	for _, r := range s.Replicas {
		for _, at := range r.Subscriptions {
			if _, listed := index[at]; !listed {
				index[at] = len(all)
				all = append(all, diagnosis.Pending{Endpoint: at.Endpoint, Subscription: at.Name, Unreported: true})
			}
		}
	}
	for _, report := range others {
		for _, p := range report.Pending {
			switch i, listed := index[subscriptionOf(&p)]; {
			case !listed:
			case all[i].Unreported:
				all[i] = p
			default: // the other counts come from the journal or the broker, so they cover all replicas already
				all[i].Snoozed += p.Snoozed
			}
		}
	}
	return all
}

// Crashes returns the replicas that this one or the others have recently taken over from, latest first.
func (s *Status) Crashes(others []diagnosis.Report) (all []diagnosis.Crash) {
	for _, r := range s.crashed {
		all = append(all, diagnosis.Crash{ID: r.ID, Name: r.Name, Started: r.Started, Seen: r.Seen})
	}
	for _, report := range others {
		for _, c := range report.Crashed {
			if !slices.ContainsFunc(all, func(known diagnosis.Crash) bool { return known.ID == c.ID }) {
				all = append(all, c)
			}
		}
	}
	slices.SortFunc(all, func(a, b diagnosis.Crash) int { return cmp.Or(b.Seen.Compare(a.Seen), cmp.Compare(b.ID, a.ID)) })
	return all
}

func subscriptionOf(p *diagnosis.Pending) core.Destination {
	return core.Destination{Endpoint: p.Endpoint, Name: p.Subscription}
}
