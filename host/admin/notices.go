// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
)

// Notice is a sentence about the service that is not a problem, and so raises no alert. Its text may change
// between releases.
type Notice struct {
	// Level is "warning" for something that has gone wrong, "unknown" for a place that the service cannot
	// see, and "good" only if it sees every place and has found nothing.
	Level string `json:"level"`
	Text  string `json:"text"`
	// Messages is "retries" or "dead_letters" if the notice is about such messages.
	Messages string `json:"messages,omitempty"`
}

const (
	levelGood    = "good"
	levelUnknown = "unknown"
	levelWarning = "warning"
)

// notices decides what the service reports besides its problems, including "No problems." Clients only show the
// result. reasons are the lines of /readyz.
func notices(h *host.Health, reasons []string) []Notice {
	var warnings []Notice
	if len(h.Problems) == 0 { // otherwise the problems say the same, and better
		warnings = mapSlice(reasons, func(reason string) Notice { return Notice{Level: levelWarning, Text: reason} })
	}
	warnings = append(warnings, crashNotice(h.CrashedReplicas)...)
	if h.CountsStale { // the journal's failure is a problem, so there is no all-clear
		return warnings
	}
	warnings = append(warnings, waitingNotice(h)...)
	unseen := unseenNotices(h.Pending)
	switch {
	case !h.Ready || len(h.Problems)+len(warnings) > 0:
		return append(warnings, unseen...)
	case len(unseen) > 0:
		return slices.Insert(unseen, 0, Notice{Level: levelUnknown, Text: "No problems found in what the service can see."})
	default:
		return []Notice{{Level: levelGood, Text: "No problems."}}
	}
}

func crashNotice(crashed []host.Replica) []Notice {
	replicas := mapSlice(crashed, func(r host.Replica) string {
		return fmt.Sprintf("%s (last heartbeat at %s)", r.Name, r.Seen.UTC().Format(time.RFC3339))
	})
	return Notice{Level: levelWarning, Text: "A replica has ended without a shutdown, or has lost the database"}.listing(replicas)
}

// waitingNotice says where messages wait. Only recent and frequent failures, or a growing queue, are a problem.
func waitingNotice(h *host.Health) []Notice {
	var places, spools []string
	for _, p := range h.Pending {
		if p.Spooled > 0 {
			spools = append(spools, fmt.Sprintf("%d in %s on %s", p.Spooled, p.Subscription, p.Endpoint))
		}
		if n := p.LocalRetries + p.QueuedRetries + p.Snoozed; n > 0 {
			places = append(places, fmt.Sprintf("%d in %s on %s", n, p.Subscription, p.Endpoint))
		}
	}
	if h.WaitingCopies > 0 {
		places = append(places, fmt.Sprintf("%d to be published again", h.WaitingCopies))
	}
	return slices.Concat(
		Notice{levelWarning, "Failed or postponed messages wait for a retry", diagnosis.InRetries}.listing(places),
		Notice{levelWarning, "Stored messages wait for the handler", diagnosis.InRetries}.listing(spools),
	)
}

// unseenNotices names the places where failed messages could wait without being counted.
func unseenNotices(pending []host.PendingCounts) []Notice {
	var retries, letters, unreported []string
	for _, p := range pending {
		name := p.Subscription + " on " + p.Endpoint
		switch {
		case p.Unreported:
			unreported = append(unreported, name)
		case p.Unacked > 0:
			retries = slices.Insert(retries, 0, fmt.Sprintf("%s (%d unacked)", name, p.Unacked)) // first, because a long list is cut
		case p.UncountedRetries:
			retries = append(retries, name)
		}
		if p.UncountedDeadLetters {
			letters = append(letters, name)
		}
	}
	return slices.Concat(
		Notice{levelUnknown, "Failed messages may wait at the broker, where the service cannot count them", diagnosis.InRetries}.listing(retries),
		Notice{levelUnknown, "Dead letters go to a broker, where the service cannot count them", diagnosis.InDeadLetters}.listing(letters),
		Notice{Level: levelUnknown, Text: "Failed messages may wait for subscriptions that only other replicas run, and have not reported on"}.listing(unreported),
	)
}

// listing returns n with the items at the end of its text, or nothing if there are no items.
func (n Notice) listing(items []string) []Notice {
	if len(items) == 0 {
		return nil
	}
	n.Text += ": " + strings.Join(items[:min(len(items), maxListed)], ", ")
	if len(items) > maxListed {
		n.Text += fmt.Sprintf(" and %d more", len(items)-maxListed)
	}
	n.Text += "."
	return []Notice{n}
}
