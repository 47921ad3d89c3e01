// SPDX-License-Identifier: Apache-2.0

package move

import (
	"context"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// checkInterval is how often a replica repeats the check if no operator requests it.
	checkInterval = 5 * time.Second
	maxRefusals   = 10
)

// check records which stored messages this replica's transport would refuse, unless a recent result exists.
func (t *Tracker) check(ctx context.Context, e *Endpoint, s *sources.State) error {
	m := s.Moves[e.Name]
	if m.Checked() && (!e.checks.due() || s.Now().Sub(m.Check.At) < checkInterval) {
		return nil
	}
	defer e.checks.rest(time.Now())

	c := checker{Endpoint: e, state: s, result: sources.Check{At: s.Now()}}
	if err := t.o.Mover.EachStored(ctx, func(page []*stored.Message) error { return c.checkPage(ctx, page) }); err != nil {
		return fmt.Errorf("check the stored publishes: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	_, err := sources.Update(ctx, t.o.Store, func(s *sources.State) error {
		if current := s.Moves[e.Name]; current != nil && current.Began.Equal(m.Began) && c.result.At.After(current.Check.At) {
			c.result.AddDestinations(current.Check.Destinations...)
			current.Check = c.result
		}
		return nil
	})
	return err
}

// checker builds one sources.Check.
type checker struct {
	*Endpoint
	state  *sources.State
	result sources.Check
}

func (c *checker) checkPage(ctx context.Context, page []*stored.Message) error {
	for _, m := range page {
		publishes := m.Publishes()
		if !m.Entry.Local && !m.Damaged {
			publishes = append(publishes, stored.Outgoing{Copy: m.Entry.Copy})
		}
		for i := range publishes {
			if err := c.checkPublish(ctx, m.ID, &publishes[i].Copy); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *checker) checkPublish(ctx context.Context, id string, p *journaltype.Copy) error {
	if p.To.Endpoint != c.Name {
		return nil
	}
	reason, err := c.Refusal(ctx, new(stored.FrameOf(p)))
	if p.Purpose == pluginapi.PurposeRetry && c.state.IsOldAddress(c.Name, p.To.Name) {
		reason = "it is a retry for the old source: start a replica with the old settings, which stores it"
	} else {
		c.result.AddDestinations(p.To.Name)
	}
	if reason == "" {
		return err
	}
	c.result.Refused++
	if len(c.result.Refusals) < maxRefusals {
		refusal := sources.Refusal{ID: id, Destination: errtext.OneLine(p.To.Name, errtext.Short), Reason: errtext.OneLine(reason, errtext.Long)}
		c.result.Refusals = append(c.result.Refusals, refusal)
	}
	return nil
}
