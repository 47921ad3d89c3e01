// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/internal/text/term"
)

// OutboxTotal counts the unpublished outbox messages for one endpoint.
type OutboxTotal struct {
	Service        string              `json:"service"`
	Endpoint       string              `json:"endpoint"`
	Waiting        int                 `json:"waiting"`
	Orphaned       bool                `json:"orphaned"`        // the service is unknown, or no longer has this endpoint
	UnknownService bool                `json:"unknown_service"` // Service is not the journal's own, and the database has no other record of it
	Destinations   []OutboxDestination `json:"destinations"`    // only the few destinations with the oldest messages

	placeholder string // replaces the journal argument in suggested commands
}

// OutboxDestination counts the unpublished outbox messages for one topic or queue.
type OutboxDestination struct {
	Name      string `json:"name"`
	Waiting   int    `json:"waiting"`
	MessageID string `json:"message_id,omitempty"` // the message ID of the oldest message
	ID        string `json:"id"`                   // the ID by which the retries commands select the oldest message

	preview string
}

func (s *Store) outboxTotals(ctx context.Context) (totals []OutboxTotal, err error) {
	if s.Replicated == nil {
		return nil, nil
	}
	backlogs, err := s.Replicated.OutboxBacklogs(ctx)
	for _, b := range backlogs {
		t := OutboxTotal{Service: b.Service, Endpoint: b.Endpoint, Waiting: b.Messages, UnknownService: b.UnknownService, placeholder: s.Placeholder}
		t.Orphaned = b.UnknownService || s.hasRunningReplicas && !b.Served || s.lacksEndpoint(b.Endpoint)
		for _, d := range b.Destinations {
			t.Destinations = append(t.Destinations, OutboxDestination{d.Name, d.Messages, d.FirstID, d.OutboxID, term.Escape(string(d.Preview), cellLimit)})
		}
		totals = append(totals, t)
	}
	return totals, err
}

// outboxText formats the outbox as a table, and says what to do with orphaned messages.
func outboxText(totals []OutboxTotal) string {
	if len(totals) == 0 {
		return ""
	}
	var b, advice strings.Builder
	b.WriteString("\nOUTBOX OF\tENDPOINT\tDESTINATION\tWAITING\tOLDEST ID\tOLDEST PAYLOAD\n")
	for _, t := range totals {
		service, endpoint := term.Escape(t.Service, valueLimit), term.Escape(t.Endpoint, valueLimit)
		if t.UnknownService {
			service += " (unknown)"
		} else if t.Orphaned {
			endpoint += " (orphaned)"
		}
		rest := t.Waiting
		for _, d := range t.Destinations {
			fmt.Fprintf(&b, "%s\t%s\t%s\t%d\t%s\t%s\n", service, endpoint, cmp.Or(term.Escape(d.Name, valueLimit), "(damaged)"), d.Waiting, d.ID, d.preview)
			rest -= d.Waiting
		}
		if rest > 0 {
			fmt.Fprintf(&b, "%s\t%s\t(others)\t%d\t-\t-\n", service, endpoint, rest)
		}
		advice.WriteString(t.advice())
	}
	return b.String() + advice.String()
}

func (t OutboxTotal) advice() string {
	const commands = "  longshore retries move%s %s%s\n  longshore retries cancel%[1]s --outbox %[2]s\n"
	switch {
	case t.UnknownService:
		return fmt.Sprintf("\nThe service %q is not running, and has never published. If its name is mistyped, move or delete its messages:\n", t.Service) +
			fmt.Sprintf(commands, t.placeholder, fmt.Sprintf("--from-service %q --endpoint %q", t.Service, t.Endpoint), "")
	case t.Orphaned:
		return fmt.Sprintf("\nThe service lacks the endpoint %q. Move or delete its messages:\n", t.Endpoint) +
			fmt.Sprintf(commands, t.placeholder, fmt.Sprintf("--endpoint %q", t.Endpoint), " --to-endpoint NAME")
	}
	return ""
}
