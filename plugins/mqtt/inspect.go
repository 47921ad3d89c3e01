// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"errors"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/queueid"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// The lines that fix a missing session. The plugin cannot tell a service file from a Go program, so each has both forms.
const (
	clientIDLine      = `    client_id: %s # no other service or replica may use it; in Go, ClientID: %[1]q`
	sessionExpiryLine = `    session_expiry: 24h # the longest outage to survive; in Go, SessionExpiry: core.Duration(24 * time.Hour)`
	cleanStartLine    = `    clean_start: true # in Go, CleanStart: new(true)`
)

// Inspect validates subscriptions and destinations and reports their capabilities.
// It remembers the subscriptions, which determine the connections that Connect opens.
func (e *endpoint) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	e.readers, e.needsSession = e.readers[:0:0], false
	var in pluginapi.Inspection
	for i := range u.Registrations {
		in.Registrations = append(in.Registrations, e.inspectRegistration(&u.Registrations[i]))
	}
	in.Findings = e.checkSession()
	e.share(in.Registrations)
	for i := range u.Destinations {
		in.Destinations = append(in.Destinations, e.inspectTarget(&u.Destinations[i]))
	}
	return in
}

func (e *endpoint) inspectRegistration(g *pluginapi.Registration) pluginapi.RegistrationReport {
	r, found := readRegistration(g)
	if len(found) == 0 {
		found = e.conflicts(&r)
	}
	if len(found) > 0 {
		return pluginapi.RegistrationReport{Findings: found}
	}
	e.readers = append(e.readers, r)
	names := []string{"QoS 1 and 2", "QoS 0"}
	if *r.options.QoS == 0 {
		names = names[1:]
	} else {
		e.needsSession = true
	}
	return pluginapi.RegistrationReport{
		Profiles: r.profiles(e.ackMode(), *r.options.QoS, e.persistent()), ProfileNames: names,
		Findings: e.risks(&r), Queues: e.queueIDs(&r), Group: r.options.Group,
	}
}

// checkSession refuses QoS 1 and 2 subscriptions without a persistent session, unless the user accepts the
// loss. There is no safe default for the client id: one that changes abandons its session, and one that
// replicas share makes them evict each other.
func (e *endpoint) checkSession() []pluginapi.Finding {
	if !e.needsSession || e.persistent() || e.acceptsLoss() {
		return nil
	}
	f := pluginapi.Finding{
		Option:  "settings.client_id",
		Message: "QoS 1 and 2 subscriptions need a persistent session, or each restart " + sessionLoss,
		Fix:     "add to the endpoint's settings:\n",
	}
	if slices.ContainsFunc(e.readers, func(r reader) bool { return r.options.Group != "" }) {
		f.Message += ". Each replica of a group needs its own client_id, and must return with the same one after a restart"
	}
	if e.settings.ClientID == "" {
		f.Fix += fmt.Sprintf(clientIDLine, e.id) + "\n" // random, so that two services cannot paste the same one
	}
	if e.settings.SessionExpiry == 0 {
		f.Option = "settings.session_expiry"
		f.Fix += sessionExpiryLine + "\n"
	}
	f.Fix += "  or accept the loss:\n" + cleanStartLine
	return []pluginapi.Finding{f}
}

// queueIDs identifies r's shared subscription, if it has a group.
func (e *endpoint) queueIDs(r *reader) (ids []string) {
	if r.options.Group == "" {
		return nil
	}
	for _, a := range e.addresses {
		ids = append(ids, queueid.New(fmt.Sprint(a.Host, ":", a.Port), a.Path, r.wire))
	}
	return ids
}

// readRegistration parses and validates one subscription.
func readRegistration(g *pluginapi.Registration) (reader, []pluginapi.Finding) {
	var o settings.SubscribeOptions
	if err := g.Options.Bind(&o); err != nil {
		return reader{}, findingsOf(err)
	}
	var found []pluginapi.Finding
	add := func(option, message, fix string) {
		if message != "" {
			found = append(found, pluginapi.Finding{Option: option, Message: message, Fix: fix})
		}
	}
	message, fix := badName(g.Name, o.Filter)
	add("name", message, fix)
	if o.Group != "" {
		message, fix = badGroup(o.Group)
		add("group", message, fix)
		if o.NoLocal {
			add("no_local", fmt.Sprintf("is not allowed for %s in the group %s", shown(g.Name), shown(o.Group)),
				"remove no_local or group")
		}
	}
	if o.LeaveGroup && o.Group == "" {
		add("leave_group", "is set without a group", "set group, or remove leave_group")
	}
	if why := badText(o.Connection); why != "" {
		add("connection", shown(o.Connection)+" "+why, "use letters and digits: it becomes a part of the client id")
	}
	return newReader(g, &o), found
}

// conflicts checks r against the earlier subscriptions on its connection.
func (e *endpoint) conflicts(r *reader) []pluginapi.Finding {
	for i := range e.readers {
		if o := &e.readers[i]; o.options.Connection == r.options.Connection {
			if found := conflict(o, r); len(found) > 0 {
				return found
			}
		}
	}
	return nil
}

// conflict explains why two subscriptions cannot share a connection. It returns nil if they can.
func conflict(o, r *reader) []pluginapi.Finding {
	switch {
	case o.wire == r.wire && !o.sameOptions(r):
		return []pluginapi.Finding{{
			Option: "name",
			Message: fmt.Sprintf("subscriptions %s and %s have the same filter with different options on one connection",
				o.shown(), r.shown()),
			Fix: "give both the same qos, retain_handling, no_local and retain_as_published, or set the connection option on one",
		}}
	case o.wire != r.wire && topic.Identifier(o.wire) == topic.Identifier(r.wire):
		return []pluginapi.Finding{{
			Option:  "name",
			Message: fmt.Sprintf("subscriptions %s and %s hash to the same subscription identifier", o.shown(), r.shown()),
			Fix:     "set the connection option on one of them",
		}}
	}
	return nil
}

// share lists, in each report, the other subscriptions on the same connection. They share one receive maximum.
func (e *endpoint) share(reports []pluginapi.RegistrationReport) {
	for i := range e.readers {
		for k := range e.readers {
			if i != k && e.readers[i].options.Connection == e.readers[k].options.Connection {
				report := &reports[e.readers[i].id]
				report.Shares = append(report.Shares, e.readers[k].id)
			}
		}
	}
}

// inspectTarget reports a destination's capabilities and its local subscribers.
func (e *endpoint) inspectTarget(t *pluginapi.Target) pluginapi.TargetReport {
	var report pluginapi.TargetReport
	var o settings.PublishOptions
	if err := t.Options.Bind(&o); err != nil {
		report.Findings = findingsOf(err)
	} else {
		report.Findings = findings(badPublishOptions(&o))
	}
	if message, fix := badTopic(t.Name); message != "" {
		report.Findings = append(report.Findings, pluginapi.Finding{Option: "name", Message: message, Fix: fix})
	}
	report.Publishing = e.publishing(core.RetainTransport)
	if len(report.Findings) > 0 {
		return report
	}
	lost := 0
	for i := range e.readers {
		r := &e.readers[i]
		if !slices.ContainsFunc(e.connections(t), func(over string) bool { return r.reads(t.Name, over) }) {
			continue
		}
		report.ReturnsTo = append(report.ReturnsTo, r.id)
		if !r.options.Filter {
			report.Exactly = append(report.Exactly, r.id)
		}
		if !e.persistent() || *r.options.QoS == 0 {
			lost++
		}
	}
	if lost > 0 && lost == len(report.ReturnsTo) && !o.Retain {
		report.Publishing.Retains = core.RetainNothing
	}
	if t.Purpose == pluginapi.PurposeDeadLetter && len(report.ReturnsTo) == 0 && !o.Retain {
		report.Findings = append(report.Findings, unreadDeadLetters())
	}
	if *o.QoS == 0 {
		report.Publishing.Confirms = core.ConfirmHandedOver
	}
	return report
}

// connections returns the names of the connections that may publish to t. A copy or dead letter is
// published on the connection that delivered its original.
func (e *endpoint) connections(t *pluginapi.Target) []string {
	if len(t.For) == 0 || t.Purpose != pluginapi.PurposeRetry && t.Purpose != pluginapi.PurposeDeadLetter {
		return []string{""}
	}
	var over []string
	for i := range e.readers {
		if slices.Contains(t.For, e.readers[i].id) {
			over = append(over, e.readers[i].options.Connection)
		}
	}
	return over
}

func badPublishOptions(o *settings.PublishOptions) []core.Diagnostic {
	var problems diagnostics
	problems.seconds("expiry", o.Expiry)
	problems.text("content_type", o.ContentType)
	return problems
}

func (e *endpoint) publishing(r core.Retention) core.Publishing {
	return core.Publishing{
		Confirms: core.ConfirmStored, Retains: r, Headers: core.HeadersNativeText, Repeats: true, HeaderOrder: true,
		MaxBytes: min(e.settings.MaxPacketSize-packetRoom, MaxMessage), MaxHeaders: min(int(e.settings.MaxPacketSize/headerRoom), MaxHeaders),
		Drops:         true, // a broker drops messages once a session's queue is full
		ForwardsCarry: true,
	}
}

func findingsOf(err error) []pluginapi.Finding {
	f, ok := errors.AsType[*core.Fault](err)
	if !ok || len(f.Diagnostics) == 0 {
		return []pluginapi.Finding{{Message: err.Error(), Fix: "see the documentation of the options"}}
	}
	return findings(f.Diagnostics)
}

func findings(problems []core.Diagnostic) []pluginapi.Finding {
	var found []pluginapi.Finding
	for _, d := range problems {
		found = append(found, pluginapi.Finding{Option: d.Path, Message: d.Message, Fix: d.Fix})
	}
	return found
}
