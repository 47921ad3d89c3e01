// SPDX-License-Identifier: Apache-2.0

package core

import (
	"fmt"
	"strings"
)

// String describes the capabilities in English.
func (c Capabilities) String() string {
	if c.Ack == AckNone {
		words := []string{"no acks"}
		return strings.Join(append(words, c.commonPhrases()...), ", ")
	}
	words := []string{"acks " + c.Ack.String()}
	switch c.Requeue {
	case RequeueNone:
		words = append(words, "cannot requeue")
	case RequeueDelayed:
		w := "requeues delayed"
		if c.MaxDelay > 0 {
			w += " by less than " + shortDuration(c.MaxDelay)
		}
		words = append(words, w)
	default:
		words = append(words, "requeues "+c.Requeue.String())
	}
	switch {
	case c.Rewinds && c.Unsettled == UnsettledOnTimeout:
		words = append(words, "a requeue or ack timeout rewinds the partition")
	case c.Rewinds:
		words = append(words, "a requeue rewinds the partition")
	}
	if c.Reject != RejectNone {
		words = append(words, "a reject "+strings.ReplaceAll(c.Reject.String(), "-", " "))
	}
	if c.Counts == CountNative {
		w := "counts deliveries"
		if c.Recounts {
			w += " in its memory"
		}
		words = append(words, w)
	}
	if c.MaxHold > 0 {
		w := "ack timeout " + shortDuration(c.MaxHold)
		if c.Extend {
			w += ", extendable"
		}
		words = append(words, w)
	}
	return strings.Join(append(words, c.commonPhrases()...), ", ")
}

// deliveryText describes what a crash does to in-flight messages.
func (c Capabilities) deliveryText() string {
	switch {
	case c.Unsettled == UnsettledLost:
		return "a crash loses in-flight messages"
	case !c.Durable:
		return "at least once, unless the source itself restarts"
	default:
		return "at least once"
	}
}

// commonPhrases returns the parts of the description that apply with or without acks.
func (c Capabilities) commonPhrases() []string {
	var words []string
	if c.Unsettled == UnsettledLost {
		words = append(words, "unsettled deliveries are lost")
	} else {
		w := "unsettled deliveries return " + strings.ReplaceAll(c.Unsettled.String(), "-", " ")
		if !c.Durable {
			w += " unless the source itself restarts"
		}
		words = append(words, w)
	}
	if c.Order != OrderNone {
		words = append(words, "in order "+strings.ReplaceAll(c.Order.String(), "-", " "))
	}
	if c.Address != "" {
		words = append(words, "own address "+c.Address)
	}
	return words
}

func policyText(p *Policy, retry, dead *Route, d *Declared) string {
	var words []string
	if p.MaxAttempts > 0 {
		words = append(words, fmt.Sprintf("at most %d attempts", p.MaxAttempts))
	}
	if p.Elapsed {
		w := "within " + shortDuration(d.MaxElapsed) + " of the first failure"
		if p.MaxAttempts == 0 {
			w = "attempts " + w
		}
		words = append(words, w)
	}
	if p.Backoff {
		words = append(words, "backoff up to "+shortDuration(d.LongestBackoff))
	}
	if p.Local {
		words = append(words, "local retries")
	}
	if d.KeepOrder {
		words = append(words, "order kept per key")
	}
	if p.RetryTo || d.RetryTo {
		words = append(words, "copies to "+routeName(retry, "a computed name"))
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
		words = append(words, "nothing")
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

// routeText names a destination and describes what its receipts guarantee.
func routeText(r *Route, fallback string) string {
	s := routeName(r, fallback)
	if r.State != RouteOpen {
		return s
	}
	if r.Store {
		return s + "; the journal's dead-letter store, synced to disk before the ack"
	}
	switch r.Caps.Confirms {
	case ConfirmNothing:
		s += "; a receipt promises nothing"
	case ConfirmQueued:
		s += "; a receipt means queued in the plugin"
	case ConfirmHandedOver:
		s += "; a receipt means handed over"
	default:
		s += "; a receipt means stored"
	}
	switch r.Caps.Retains {
	case RetainNothing:
		s += "; lost unless a consumer is listening"
	case RetainProcess:
		s += "; kept in this service's memory"
	default:
	}
	if r.Caps.Headers == HeadersNone {
		s += "; it carries no headers"
	}
	return s
}

func (e *explainer) counterText() string {
	switch {
	case e.retry.Local && e.retry.Store && (e.policy.Local || e.source.Counts == CountNone):
		return "the host, in the journal"
	case e.retry.Local && e.policy.Local:
		return "the host, in memory"
	case e.source.Recounts:
		return "the source, in memory; the count may restart at 1 after a restart or reconnect"
	case e.source.Counts == CountNative:
		return "the source; the first delivery is 1"
	case e.retry.State != RouteNone:
		return "the host, in the header " + CountHeader
	default:
		return "nobody; the attempt is unknown"
	}
}

func (n Note) sentences() []string {
	var out []string
	if n&NoteWindow != 0 {
		out = append(out, "loss window: the original is settled first, and the copy waits in memory")
	}
	if n&NoteDelay != 0 {
		out = append(out, "the requested delay is not possible")
	}
	if n&NoteOverCap != 0 {
		out = append(out, "the handler does not run")
	}
	return out
}

func (e *explainer) orderText(path Path) string {
	var copied, inProcess, requeued, waits, released bool
	for i := range path {
		switch s := &path[i].Step; s.Do {
		case ActPublish, ActPublishLater:
			copied = true
			inProcess = s.To == TargetRetry && e.retry.Caps.Retains == RetainProcess
		case ActHold:
			waits = true
		case ActRequeue:
			requeued, waits = true, waits || s.Delay > 0
		case ActRelease:
			released = true
		default:
		}
	}
	ordered := e.source.Order != OrderNone
	switch {
	case e.retriesLocally(path) && e.declared.KeepOrder:
		return "later ones of its key wait behind it"
	case e.retriesLocally(path):
		return "later ones pass it"
	case copied && inProcess: // the copy stays in this process, so it does not queue behind other producers' messages
		return "the copy comes behind those under way"
	case copied:
		return "the copy joins the tail of its destination"
	case requeued && !ordered, released && e.source.Unsettled != UnsettledLost && e.source.Ack == AckSingle && !ordered:
		return "comes back; there is no order"
	case requeued && e.source.Rewinds && waits:
		return "later ones pass it, until its scope goes back to it"
	case requeued && e.source.Rewinds:
		return "its scope goes back to it: those behind it come again"
	case requeued && waits:
		return "later ones pass it"
	case requeued:
		return "comes back behind those under way"
	case released && e.source.Ack == AckCumulative:
		return "nothing behind it in its scope is settled"
	case released && e.source.Rewinds && e.source.Unsettled == UnsettledOnTimeout:
		return "later ones pass it, until its scope goes back to it"
	case released && e.source.Unsettled != UnsettledLost:
		return "later ones pass it"
	case ordered && e.declared.Workers > 1 && e.declared.ByKey:
		return "kept within a key"
	case ordered && e.declared.Workers > 1:
		return "begun in order, ended in any"
	case ordered:
		return "kept"
	default:
		return "there is none"
	}
}
