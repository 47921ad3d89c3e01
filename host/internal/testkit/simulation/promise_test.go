// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// promises returns the guarantees of Host.Explain, weakened for the messages that faults have affected.
func (x *excuses) promises() history.Promises {
	w := x.w
	known := func(may func(string) bool) func(string) bool {
		return func(name string) bool { return x.lives[name] != nil && may(name) }
	}
	return history.Promises{
		MayLose:      known(x.mayLose),
		MayDuplicate: known(x.mayDuplicate),
		Healthy:      known(x.isHealthy),
		Inbox:        w.Inbox,
		Forwards:     w.Output != "none",

		KeyOrder:           w.keepsOrder(),
		MayReorder:         x.mayReorder,
		OutboxEndsOnNewest: true,

		FirstRunOrder: true,
		OrderGroup: func(name string) string {
			group, _ := w.orderGroupOf(w.byName[name])
			return group
		},
		MayStartLate: x.mayStartLate,
		Workers:      w.Workers,
		ByKey:        w.Order != "none",

		MaxRepeats:   x.maxRepeats,
		RetriesProbe: true,
		CouldProbe:   w.couldProbe,
	}
}

// keepsOrder reports whether the host promises key order. That needs a source that delivers a key
// in order, to one replica at a time, and replicas that share their stored retries.
func (w *world) keepsOrder() bool {
	s := w.source()
	switch {
	case w.Order != "keep":
		return false
	case w.locksKeys():
		return true
	case s.leased:
		return w.Replicas == 1 && !slices.ContainsFunc(w.faults, fault.disrupts)
	}
	return (s.Order != core.OrderNone || s.pulled) && (s.group || w.Replicas == 1)
}

// mayLose reports whether a message may end without a trace in the history.
func (x *excuses) mayLose(name string) bool {
	w := x.w
	discarded := !w.byName[name].hasHandler() && !w.deadLettersUndecodable()
	discarded = discarded || w.discards && x.publishMayCostAttempts(name)
	return discarded || slices.Contains(w.givenUp, name) || x.mayLoseToCrash(name) || x.mayLoseToDestination(name)
}

// mayLoseToCrash reports whether the guarantees allow a crash to lose the message. The simulated broker never
// loses data, so each disruption counts as a crash of the host or its plugin.
//
// With a journal, a graceful restart may lose only the messages that are sent while it lasts, because the memory
// transport is no pluginapi.Drainer.
func (x *excuses) mayLoseToCrash(name string) bool {
	w := x.w
	atRisk := slices.ContainsFunc(w.guarantees, func(g core.Guarantee) bool {
		ours := g.Crash != core.PartySourceBroker && g.Crash != core.PartyTargetBroker
		return g.MayLose && ours && (g.Stage == core.StageInFlight || w.runs[name] > 0 || !w.byName[name].hasHandler())
	})
	crashes := func(f fault) bool { return f.disrupts() && (f.kind != restart || w.Journal == "none") }
	sent := x.lives[name].published
	struck := x.hadFault(span{sent, forever}, crashes) || x.isDisrupted(span{sent, sent + maxLatency})
	return atRisk && !w.survivesCrashes() && struck
}

// mayLoseToDestination reports whether a broken destination may lose a message. That needs a source without
// acks and no journal. A refused dead letter is then lost, and a publish with an unknown result counts as sent.
func (x *excuses) mayLoseToDestination(name string) bool {
	w, later := x.w, span{x.lives[name].began, forever}
	if w.Journal != "none" || w.source().Ack != core.AckNone {
		return false
	}
	inconclusive := x.hadFault(later, func(f fault) bool { return f.kind == leaderless && f.queue == w.outputOf(name) })
	return inconclusive && w.runs[name] > 0 || !x.isHealthy(name) && x.isBroken(deadQueue, later)
}

// isHealthy reports whether there is no valid reason to dead-letter a message.
func (x *excuses) isHealthy(name string) bool {
	w := x.w
	undecodable := !w.byName[name].hasHandler() && w.deadLettersUndecodable()
	return !undecodable && !w.mayHaveGivenUp(name) && !w.remembersDrop(name) &&
		!x.publishMayCostAttempts(name) && !x.isOvercounted(name) && !x.seemsToCrash(name)
}

// remembersDrop reports whether a host may discard a redelivery without running it, because the message was
// dropped before. The inbox may have recorded the drop, or the delivery count may be over the attempt limit.
func (w *world) remembersDrop(name string) bool {
	dropped := !w.byName[name].hasHandler() || w.failures[name] != nil && w.failures[name].dropped
	marked := w.Inbox && w.Order == "keep" && w.byName[name].hasHandler()
	return dropped && (marked || w.source().Counts == core.CountNative && int(w.deliveries[name]) > w.MaxAttempts)
}

// seemsToCrash reports whether a host has logged a message as the cause of crashes, and enough crashes happened.
func (x *excuses) seemsToCrash(name string) bool {
	const crashes = 4
	w, disruptions := x.w, 0
	for _, s := range w.injected {
		if s.disrupts() {
			disruptions++
		}
	}
	return w.crashSuspects[name] && disruptions >= crashes && x.isDisrupted(x.lives[name].whole())
}

// isOvercounted reports whether ack timeouts or faults have pushed the source's delivery count over the attempt
// limit. With a journal, the host discounts interrupted deliveries, except on the last one that the source allows.
func (x *excuses) isOvercounted(name string) bool {
	w := x.w
	over := w.source().Counts == core.CountNative && w.MaxAttempts > 0 && int(w.deliveries[name]) > w.MaxAttempts
	limit := w.source().MaxDeliveries
	uncorrected := w.Journal == "none" || limit > 0 && w.deliveries[name] >= limit
	life := x.lives[name].whole()
	if w.runs[name] == 0 && x.lives[name].safe == forever { // the message is unfinished, so later faults count too
		life = span{x.lives[name].published, forever}
	}
	return over && (x.mayHaveTimedOut(name) || uncorrected && x.isDisrupted(life))
}

// mayReorder reports whether a message may lose its place under KeepOrder, or in the outbox.
func (x *excuses) mayReorder(name string) bool {
	w := x.w
	if x.lives[name] == nil {
		return w.overtaken[name]
	}
	// Without identities, the inbox cannot recognise the redelivery of a message that the host has given up on.
	repeated := x.revived[name] && !w.Identities
	keyGivenUp := slices.ContainsFunc(w.givenUp, func(other string) bool { return keyOf(other) == keyOf(name) })
	return repeated || keyGivenUp || w.byName[name].delay > 0 || x.mayHaveTimedOut(name) || x.seemsToCrash(name)
}

// revivedIn returns the messages that had an effect after their handler had given up on them or dropped them.
func revivedIn(events []history.Event) map[string]bool {
	gaveUp, revived := make(map[string]bool), make(map[string]bool)
	for _, e := range events {
		if e.Outcome == history.GaveUp || e.Outcome == history.Dropped {
			gaveUp[e.Message] = true
		}
		if e.Kind == history.Effect && gaveUp[e.Message] {
			revived[e.Message] = true
		}
	}
	return revived
}

// checkHistory returns the history so far, the excuses for it, and its violations. The caller does
// not hold w.mu.
func (w *world) checkHistory() ([]history.Event, *excuses, []history.Violation) {
	outputs := append(w.outputs(), w.republishes()...)
	deliveries, givenUp := w.countDeliveries()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deliveries, w.givenUp = deliveries, givenUp
	events := slices.Concat(w.events, outputs)
	w.markFinalFailures(events)
	x := w.newExcuses(events)
	return events, x, history.Check(events, x.promises())
}
