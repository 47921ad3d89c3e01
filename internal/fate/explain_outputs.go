// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"slices"

	"github.com/longshore-go/longshore/core"
)

// replyFailure describes a failed reply. A request can have a reply-to address even if ReplyTo is set.
const replyFailure = "WARN(L-REPLY), then treated as a retry; acked if the reply-to address is missing, never retried if it is forbidden or invalid"

// output is a message that a handler produces: a forward, a reply, or a publish that is
// queued until the handler returns. It must be confirmed before the ack.
type output struct {
	name      string
	to        *Route
	onFailure string // describes what happens if the publish fails
}

// outputs returns the publishes that precede the ack, in order.
func (e *explainer) outputs() []output {
	if e.declared.Inbox { // an inbox sends the outputs through the outbox, so none precedes the ack
		return nil
	}
	var out []output
	if to := &e.declared.Forward; to.State == RouteOpen {
		out = append(out, output{"FORWARD(" + routeName(to, "") + ")", to, "treated as a handler error, unless it waits for an outage"})
	}
	if to := &e.declared.Reply; to.State == RouteOpen {
		out = append(out, output{"REPLY(" + routeName(to, "reply-to") + ")", to, replyFailure})
	}
	for i := range e.declared.Publishes {
		to := &e.declared.Publishes[i]
		out = append(out, output{"SEND(" + routeName(to, "") + ")", to, "treated as a handler error, unless it waits for an outage"})
	}
	if len(out) > 1 {
		for i := range out {
			out[i].onFailure += "; outputs that were already confirmed are not undone"
		}
	}
	return out
}

// prependOutputs adds the handler's outputs to r, the row for an ack. Each output is
// modeled as a copy, because the original must survive until the output is confirmed.
// The crash results of all outputs are combined.
func (e *explainer) prependOutputs(r *core.Row, path Path, c Case, names Names) {
	out := e.outputs()
	if len(out) == 0 {
		return
	}
	fullPath := make(Path, 0, len(out)+len(path))
	plan := ""
	var failures []core.RowFailure
	for _, pub := range out {
		fullPath = append(fullPath, Done{Step: Step{Do: ActPublish, To: TargetRetry}})
		plan += pub.name + "; "
		failures = append(failures, core.RowFailure{If: pub.name + "=FAILED", Then: pub.onFailure})
	}
	fullPath = append(fullPath, path...)
	r.Plan = plan + r.Plan
	r.Failures = append(failures, r.Failures...)
	r.Ends, r.Steps = 0, nil
	for i, pub := range out {
		c.Retry = *pub.to
		r.Ends |= EndingOf(fullPath, len(fullPath), core.PartyNobody, &c)
		r.Steps = mergeCrashSteps(r.Steps, crashEffectsByStep(fullPath, &c, names), i)
	}
	for i, pub := range out {
		r.Steps[i+1].Step = pub.name
	}
}

// mergeCrashSteps merges the crash results of the output with index n into those of the
// earlier outputs. It skips the steps that come before that output is published.
func mergeCrashSteps(merged, added []core.RowStep, n int) []core.RowStep {
	if merged == nil {
		return added
	}
	merged = slices.Clone(merged)
	for i := range merged {
		if i <= n {
			continue
		}
		a, b := &merged[i], &added[i]
		a.Host |= b.Host
		a.SourcePlugin |= b.SourcePlugin
		a.SourceBroker |= b.SourceBroker
		a.TargetPlugin |= b.TargetPlugin
		a.TargetBroker |= b.TargetBroker
	}
	return merged
}
