// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/longshore-go/longshore/core"
)

// checkSetup runs short probes to find mistakes in the subject that would make many
// cases fail or time out. If a probe fails for another reason, the cases will report
// it.
func (r *runner) checkSetup(cases []Case) (mistake error) {
	info := r.info
	if len(cases) > 1 && r.options.Parallel != 1 && !info.SharedNames && !info.Describe.GetWantsStdio() {
		r.runTrial(&Case{ID: "probe/first", Run: func(first *Trial) {
			r.runTrial(&Case{ID: "probe/second", Run: func(second *Trial) { mistake = probeParallel(first, second) }})
		}})
	}
	readsBacklog := slices.ContainsFunc(cases, func(c Case) bool { return c.ReadsBacklog && c.Applies(info) == "" })
	if mistake == nil && readsBacklog && info.Loopback && info.Subject.Collect == nil {
		r.runTrial(&Case{ID: "probe/backlog", Run: func(t *Trial) { mistake = probeBacklog(t) }})
	}
	proxied := slices.ContainsFunc(cases, func(c Case) bool { return c.Proxied })
	if mistake == nil && proxied && info.Subject.Broker != "" {
		r.runTrial(&Case{ID: "probe/proxy", Proxied: true, Run: func(t *Trial) { mistake = probeProxy(t) }})
	}
	return mistake
}

// probeParallel returns an error if two cases cannot use the settings at the same time.
func probeParallel(first, second *Trial) error {
	if !bytes.Equal(first.Settings, second.Settings) {
		return nil
	}
	// An MQTT broker accepts a second connection with the same client id and drops the
	// first. Connect would not fail, so check the setting directly.
	var settings struct {
		ClientID string `json:"client_id"`
	}
	identity := first.Info.Describe.GetTools().GetIdentity()
	if slices.Contains(identity, "client_id") && json.Unmarshal(first.Settings, &settings) == nil && settings.ClientID != "" {
		return &SubjectError{Field: "settings", Reason: "parallel cases would share one session", Fix: `use client_id: "{case}"`}
	}
	first.StartConnected()
	p := second.StartConfigured()
	p.Inspect(second.InspectRequest())
	ctx, cancel := context.WithTimeout(second.Ctx, second.Subject.Late)
	defer cancel()
	if fault, ok := errors.AsType[*core.Fault](p.connect(ctx)); ok && fault.Code == core.FaultConflict {
		return &SubjectError{
			Field: "settings", Reason: "parallel cases cannot share them (" + fault.Message + ")",
			Fix: `give each case its own file or address with {dir} or {case}, as in "{dir}/data"`,
		}
	}
	return nil
}

// probeBacklog returns an error if the subscription receives new messages but skips
// those published before it opened.
func probeBacklog(t *Trial) error {
	p, ms := t.StartConnected(), t.Messages(t.Destination(), 2, 0)
	p.Publisher().MustPublish(Outgoing(ms[0])...)
	s := p.Subscribe()
	p.Publisher().MustPublish(Outgoing(ms[1])...)
	arrived := func(m core.Message) func() bool {
		return func() bool {
			return slices.ContainsFunc(s.received, func(d *Delivery) bool { return d.Key == keyOf(m.Payload) })
		}
	}
	reorderWait := t.Subject.Late
	if t.Info.All(func(c core.Capabilities) bool { return c.Order == core.OrderTotal }) {
		reorderWait = t.Subject.Quiet
	}
	if s.waitUpTo(t.Subject.Late, arrived(ms[1])) && !s.waitUpTo(reorderWait, arrived(ms[0])) {
		return &SubjectError{
			Field: "options", Reason: "the plugin declares that it retains messages, but the subscription skips those published before it opens",
			Fix: "start at the oldest message, with an option such as start: beginning",
		}
	}
	s.shutDown()
	return nil
}
