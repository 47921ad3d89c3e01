// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/health/stall"
)

// pendingWatch follows the settlements that wait, grouped by what they wait for.
//
// A group makes progress when something has succeeded, and either one of its oldest waits has ended or its
// publishes have advanced in a slow link's queue. A long queue that drains is therefore no stall. But a stuck
// message is found even if newer ones succeed, and so are messages that fail on every redelivery.
type pendingWatch struct {
	samples   uint64
	firstSeen map[settlement.WaitID]uint64
	groups    map[groupKey]*pendingGroup
}

type groupKey struct {
	awaited settlement.Awaited
	to      core.Destination
}

type pendingGroup struct {
	groupKey
	messages  int
	err       error // the error of the latest try, if known
	oldest    cohort
	advanced  time.Time // the earliest Pending.Advanced
	successes uint64
	progress  uint64
}

// cohort is the set of unfinished waits that first appeared in the same sample.
type cohort struct {
	sample uint64
	size   int
}

// sample returns a wait for each group. finished counts the subscription's settled deliveries.
func (w *pendingWatch) sample(c *Consumer, pending []settlement.Pending, finished uint64) (waits []stall.Wait) {
	earlier := w.groups
	for _, g := range w.regroup(pending) {
		g.successes = finished
		outage := false
		if window := c.o.PublishWindows(g.to.Endpoint); window != nil {
			g.successes = window.Counts().Confirmed
			outage, _ = window.Outage()
			if g.err == nil {
				g.err = window.Cause(g.to.Name)
			}
		}
		if before := earlier[g.groupKey]; before != nil {
			g.progress = before.progress
			advanced := g.err == nil && g.advanced.After(before.advanced)
			if (g.oldest != before.oldest || advanced) && g.successes != before.successes {
				g.progress++
			}
		}
		waits = append(waits, g.wait(c.place(), outage))
	}
	return waits
}

// regroup replaces the groups with those of a new sample, and returns them.
func (w *pendingWatch) regroup(pending []settlement.Pending) (all []*pendingGroup) {
	w.samples++
	earlier := w.firstSeen
	w.firstSeen, w.groups = nil, nil
	if len(pending) == 0 {
		return nil
	}
	w.firstSeen, w.groups = make(map[settlement.WaitID]uint64, len(pending)), make(map[groupKey]*pendingGroup)
	for _, p := range pending {
		seen, ok := earlier[p.ID]
		if !ok {
			seen = w.samples
		}
		w.firstSeen[p.ID] = seen
		key := groupKey{p.For, p.To}
		if w.groups[key] == nil {
			w.groups[key] = &pendingGroup{groupKey: key, oldest: cohort{sample: seen}, advanced: p.Advanced}
			all = append(all, w.groups[key])
		}
		w.groups[key].add(seen, &p)
	}
	return all
}

func (g *pendingGroup) add(firstSeen uint64, p *settlement.Pending) {
	g.messages++
	if p.Fault != nil {
		g.err = p.Fault
	}
	if p.Advanced.Before(g.advanced) {
		g.advanced = p.Advanced
	}
	switch {
	case firstSeen < g.oldest.sample:
		g.oldest = cohort{sample: firstSeen, size: 1}
	case firstSeen == g.oldest.sample:
		g.oldest.size++
	}
}

// wait describes the group. outage means that the endpoint of its destination is not connected.
func (g *pendingGroup) wait(from stall.Place, outage bool) stall.Wait {
	w := stall.Wait{Place: from, Check: fmt.Sprint(from, g.awaited), Progress: g.progress}
	var what string
	switch g.awaited {
	case settlement.AwaitsAnswer:
		w.For, w.Reason = stall.Broker, stall.Messages(g.messages)+" for the answer to an ack or nack"
		return w
	case settlement.AwaitsJournal:
		w.For, w.Reason = stall.Journal, stall.Messages(g.messages)+" for a journal write"
		return w
	case settlement.AwaitsPublish:
		what = "a publish"
	case settlement.AwaitsCopy:
		what = "a retry copy to be published"
	case settlement.AwaitsDeadLetter:
		what = "a dead letter to be published"
	}
	w.Place, w.For = stall.Place{Endpoint: g.to.Endpoint, Destination: g.to.Name}, stall.Destination
	if outage {
		w.For = stall.Broker
	}
	w.Reason, w.Err = fmt.Sprintf("%s in subscription %s for %s", stall.Messages(g.messages), from.Subscription, what), g.err
	return w
}
