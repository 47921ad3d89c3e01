// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

// describeDeliveryGuarantee describes what a crash does to in-flight messages.
func describeDeliveryGuarantee(c *core.Capabilities) string {
	switch {
	case c.Unsettled == core.UnsettledLost:
		return "a crash loses in-flight messages"
	case !c.Durable:
		return "at least once, unless the source itself restarts"
	default:
		return "at least once"
	}
}

func describePolicy(p *Policy, retry, dead *Route, d *Declared) string {
	var words []string
	if p.MaxAttempts > 0 {
		words = append(words, fmt.Sprintf("at most %d attempts", p.MaxAttempts))
	}
	if p.Elapsed {
		w := "within " + term.ShortDuration(d.MaxElapsed) + " of the first failure"
		if p.MaxAttempts == 0 {
			w = "attempts " + w
		}
		words = append(words, w)
	}
	if p.Backoff {
		words = append(words, "backoff up to "+term.ShortDuration(d.LongestBackoff))
	}
	if p.Local {
		words = append(words, "local retries")
	}
	if d.KeepOrder {
		words = append(words, "order kept per key")
	}
	if p.RetryTo || d.RetryTo {
		words = append(words, "copies to "+routeName(retry, "a computed destination"))
	}
	if p.DeadLetter {
		words = append(words, "dead letters to "+routeName(dead, "nowhere"))
	}
	if d.Workers > 1 {
		w := fmt.Sprintf("%d workers", d.Workers)
		if d.ByKey {
			w += " by key"
		}
		words = append(words, w)
	}
	if d.Batch > 1 {
		words = append(words, fmt.Sprintf("batches of up to %d", d.Batch))
	}
	if len(words) == 0 {
		words = append(words, "no retry policy")
	}
	if d.Journal {
		words = append(words, "a journal is in use")
	}
	return strings.Join(words, ", ")
}

// routeName returns the name of a destination, or fallback if it has none.
func routeName(r *Route, fallback string) string {
	switch {
	case r.Local:
		return "local"
	case r.To.IsZero():
		return fallback
	}
	return r.To.String()
}

// describeRoute names a destination and describes what its receipts guarantee.
func describeRoute(r *Route, fallback string) string {
	s := routeName(r, fallback)
	if r.State != RouteOpen {
		return s
	}
	if r.Store {
		return s + "; the journal's dead-letter store, synced to disk before the ack"
	}
	switch r.Caps.Confirms {
	case core.ConfirmNothing:
		s += "; a confirmed publish guarantees nothing"
	case core.ConfirmQueued:
		s += "; confirmed once queued in the plugin"
	case core.ConfirmHandedOver:
		s += "; confirmed once handed to the operating system or a peer"
	default:
		s += "; confirmed once stored"
	}
	switch r.Caps.Retains {
	case core.RetainNothing:
		s += "; lost unless a consumer is listening"
	case core.RetainProcess:
		s += "; kept in this service's memory"
	default:
	}
	if r.Caps.Headers == core.HeadersNone {
		s += "; headers are not supported"
	}
	return s
}

func (e *explainer) describeAttemptCounter() string {
	switch {
	case e.retry.Local && e.retry.Store && (e.policy.Local || e.source.Counts == core.CountNone):
		return "the host, in the journal"
	case e.retry.Local && e.policy.Local:
		return "the host, in memory"
	case e.source.Recounts:
		return "the source, in memory; the count may restart at 1 after a restart or reconnect"
	case e.source.Counts == core.CountNative:
		return "the source; the first delivery is 1"
	case e.retry.State != RouteNone:
		return "the host, in the header " + core.CountHeader
	default:
		return "nobody; the attempt number is unknown"
	}
}

func (n Note) describe() []string {
	var out []string
	if n&NoteWindow != 0 {
		out = append(out, "the original is settled first and the copy waits in memory, so a crash loses it")
	}
	if n&NoteDelay != 0 {
		out = append(out, "the requested delay is not possible")
	}
	if n&NoteOverCap != 0 {
		out = append(out, "the handler does not run")
	}
	return out
}

func (e *explainer) describeOrder(path Path) string {
	var copied, inProcess, requeued, waits, released bool
	for i := range path {
		switch s := &path[i].Step; s.Do {
		case ActPublish, ActPublishLater:
			copied = true
			inProcess = s.To == TargetRetry && e.retry.Caps.Retains == core.RetainProcess
		case ActHold:
			waits = true
		case ActRequeue:
			requeued, waits = true, waits || s.Delay > 0
		case ActRelease:
			released = true
		default:
		}
	}
	ordered := e.source.Order != core.OrderNone || e.source.OrdersKeys
	switch {
	case e.retriesLocally(path) && e.declared.KeepOrder:
		return "later messages with the same key wait for it"
	case e.retriesLocally(path):
		return "later messages overtake it"
	case copied && inProcess: // the copy stays in this process, so it does not wait for other producers' messages
		return "the copy arrives after the messages in flight"
	case copied:
		return "the copy is queued last at its destination"
	case e.source.OrdersKeys && (requeued || released):
		return "only messages of its key that were already received overtake it"
	case requeued && !ordered, released && e.source.Unsettled != core.UnsettledLost && e.source.Ack == core.AckSingle && !ordered:
		return "redelivered in any order"
	case requeued && e.source.Rewinds && waits:
		return "later messages overtake it until the partition rewinds"
	case requeued && e.source.Rewinds:
		return "the partition rewinds, so later messages are redelivered too"
	case requeued && waits:
		return "later messages overtake it"
	case requeued:
		return "redelivered after the messages in flight"
	case released && e.source.Ack == core.AckCumulative:
		return "later messages of its partition or session stay unacked"
	case released && e.source.Rewinds && e.source.Unsettled == core.UnsettledOnTimeout:
		return "later messages overtake it until the partition rewinds"
	case released && e.source.Unsettled != core.UnsettledLost:
		return "later messages overtake it"
	case ordered && e.declared.Workers > 1 && e.declared.ByKey:
		return "kept per key"
	case ordered && e.declared.Workers > 1:
		return "handlers start in order but may finish out of order"
	case ordered && e.source.Order == core.OrderNone:
		return "kept per key"
	case ordered:
		return "kept"
	default:
		return "unordered"
	}
}
