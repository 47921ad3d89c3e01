// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/text/term"
)

// OutboxPage is the output of retries list --outbox.
type OutboxPage struct {
	Messages  []Summary `json:"messages"`
	NextAfter string    `json:"next_after,omitempty"` // the --after value for the next page, if there is one
}

// Parked is the output of retries park.
type Parked struct {
	Changed int      `json:"changed"`
	Retries []string `json:"retries"` // the new ID of each message

	text string
}

// OutboxPage returns up to limit matching outbox messages after afterID.
func (s *Store) OutboxPage(ctx context.Context, f operator.OutboxFilter, afterID string, limit int) (p OutboxPage, err error) {
	outbox, err := s.Outbox()
	if err != nil {
		return p, err
	}
	list := func(after string) ([]journal.Entry, error) {
		f.After = after
		return outbox.ListOutbox(ctx, f, min(limit+1, batchSize))
	}
	p.Messages, p.NextAfter, err = s.summarize(paged(afterID, func(e journal.Entry) string { return e.ID }, list), limit)
	return p, err
}

// Text formats the page as a table.
func (p OutboxPage) Text() string {
	if len(p.Messages) == 0 {
		return "No outbox messages match.\n"
	}
	var b strings.Builder
	b.WriteString("ID\tENDPOINT\tDESTINATION\tMESSAGE ID\tBYTES\tPAYLOAD\n")
	for _, m := range p.Messages {
		fmt.Fprintf(&b, "%s\t%s\t%s\t%s\t%d\t%s\n", m.ID, term.Escape(m.Endpoint, valueLimit),
			cmp.Or(term.Escape(m.Name, valueLimit), "(damaged)"), term.Escape(m.MessageID, cellLimit), m.Size, m.preview)
	}
	b.WriteString(nextPageText(Messages, p.NextAfter))
	return align(b.String())
}

// Park sets messages aside. It changes nothing if one of them cannot be parked. After any other
// error, the result has those parked so far.
func (s *Store) Park(ctx context.Context, ids []string) (p Parked, _ error) {
	for _, id := range ids {
		if _, err := s.Parkable(ctx, id); err != nil {
			return p, fmt.Errorf("%w; nothing was changed", err)
		}
	}
	for _, id := range ids {
		retries, err := s.Journal.Park(ctx, id)
		if err != nil {
			return p, err
		}
		p.Changed++
		p.Retries = append(p.Retries, retries...)
		p.text += fmt.Sprintf("Parked %s as retry %s.\n", id, strings.Join(retries, " and retry "))
	}
	return p, nil
}

// Text returns a line for each message.
func (p Parked) Text() string { return p.text }
