// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/plugin/schemacheck"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// discardTimeout limits the wait for a plugin to exit when it is stopped before it was
// connected. The plugin is killed much earlier. The rest of the time lets the kernel
// clean up the process.
const discardTimeout = 10 * time.Second

// prepare starts, configures and inspects all plugins, and runs every check that needs
// no connection. It returns errors and warnings. Even after errors, each plugin that
// started is left running in its endpoint's initialPlugin field.
func (r *run) prepare(ctx context.Context) []Finding {
	found := append([]Finding(nil), r.host.findings...)
	if len(r.host.endpoints) == 0 && len(found) == 0 {
		return []Finding{{Option: "Endpoint", Message: "the host has no endpoints", Fix: "call Host.Endpoint before Run"}}
	}
	found = append(found, r.host.mergeDefaults()...)
	found = append(found, r.assemble()...)
	found = append(found, r.chooseMemory(ctx)...)
	found = append(found, r.eachEndpoint(func(a *attachedEndpoint) []Finding { return a.startPlugin(ctx) })...)
	for _, a := range r.endpoints {
		for _, f := range a.checkEnv() {
			found = append(found, f)
			if !a.configured { // log the warning now: it may explain the failure, and a StartError omits warnings
				r.logWarning(f)
			}
		}
	}
	found = append(found, r.collectUsage()...)
	found = append(found, r.inspectAll(ctx)...)
	return append(found, r.check(found)...)
}

// inspectAll asks every plugin to validate its subscriptions and destinations. The first
// pass reveals the subscriptions' capabilities, and a second pass validates the retry
// policies and destinations that depend on them. The errors of the first pass are kept,
// because the second may not report them again.
func (top *topology) inspectAll(ctx context.Context) []Finding {
	examine := func(a *attachedEndpoint) []Finding { return a.inspectInitial(ctx) }
	first := top.eachEndpoint(examine)
	if policies, addresses := top.addNativePolicies(), top.addOwnAddresses(); !policies && !addresses {
		return first
	}
	errs := errorsOnly(first)
	reported := make(map[string]bool, len(errs))
	for _, f := range errs {
		reported[f.String()] = true
	}
	second := slices.DeleteFunc(top.eachEndpoint(examine), func(f Finding) bool { return reported[f.String()] })
	return append(errs, second...)
}

// assemble creates the runtime state for the registered endpoints and subscriptions.
func (r *run) assemble() []Finding {
	var found []Finding
	files := make(map[*os.File]*Endpoint)
	for _, e := range r.host.endpoints {
		a := &attachedEndpoint{run: r, config: e, log: r.log.With("endpoint", e.name), created: time.Now()}
		var err error
		if a.settings, err = encodeSettings(e.settings); err != nil {
			f := a.newFinding()
			f.Option, f.Message, f.Err, f.Places = "settings", err.Error(), err, locationStrings(e.location)
			f.Fix = "pass a struct from the transport's settings package, or a map"
			found = append(found, f)
			a.settings = nil
		}
		for _, s := range e.subs {
			sub := &servedSubscription{config: s, endpoint: a}
			fs := sub.assemble()
			found = append(found, fs...)
			if s.handler != nil {
				a.subs, r.subs = append(a.subs, sub), append(r.subs, sub)
			}
		}
		found = append(found, claimStdio(a, files)...)
		r.endpoints = append(r.endpoints, a)
		r.byName[e.name] = a
	}
	return found
}

// assemble prepares the subscription's handler, checks its rules and encodes its
// options.
func (s *servedSubscription) assemble() []Finding {
	f := s.newFinding()
	f.Places = locationStrings(s.config.location)
	if s.config.handler == nil {
		f.Option, f.Message, f.Fix = "Handle", "has no handler", "call host.Handle for it"
		return []Finding{f}
	}
	found := s.config.handler.prepare()
	for i := range found {
		found[i].Endpoint, found[i].Subscription = f.Endpoint, f.Subscription
	}
	found = slices.Concat(found, s.unusedKeyFindings(), s.reorderingFindings(), s.orderFindings(), s.inboxFindings(), s.sharedRateFindings())
	var err error
	if s.options, err = encodeSettings(s.config.options); err != nil {
		f.Option, f.Message, f.Err = "options", err.Error(), err
		f.Fix = "pass a struct from the transport's settings package, or a map"
		s.options, s.hasStartupError = []byte(noSettings), true
		return append(found, f)
	}
	return found
}

// claimStdio records the endpoint's standard input and output in the given map. It returns
// a finding if another endpoint already uses them.
func claimStdio(a *attachedEndpoint, files map[*os.File]*Endpoint) []Finding {
	if a.config.plugin.Stdio == nil {
		return nil
	}
	in, out := a.config.plugin.Stdio.files()
	for _, file := range []*os.File{in, out} {
		if other, taken := files[file]; taken && other != a.config {
			f := a.newFinding()
			f.Option, f.Places = "Plugin.Stdio", locationStrings(other.location, a.config.location)
			f.Message = fmt.Sprintf("endpoint %s has the same standard input and output", other.name)
			f.Fix = "set Stdio on only one endpoint"
			return []Finding{f}
		}
		files[file] = a.config
	}
	return nil
}

// startPlugin starts the endpoint's first plugin process, reads its description and configures it.
func (a *attachedEndpoint) startPlugin(ctx context.Context) []Finding {
	if a.settings == nil {
		return nil
	}
	g, err := a.spawn(ctx, 1)
	if err != nil {
		return a.errorFindings("Plugin", err)
	}
	a.initialPlugin, a.spec = g, g.Description()
	a.eventPrefix = a.chooseEventPrefix()
	a.log = a.log.With("plugin", a.plugin())
	a.settings = convertToSchema(a.config.settings, a.settings, a.spec.GetSettingsSchema())
	found := a.checkStdio()
	var rejected []Finding
	// Missing Stdio is already reported, and would only make Configure fail with a
	// second error.
	if !a.lacksStdio() {
		if rejected, err = a.configure(ctx, g); err != nil {
			return append(found, a.errorFindings("settings", err)...)
		}
		a.configured = len(rejected) == 0
	}
	found = append(found, rejected...)
	at := a.newFinding()
	at.Places = locationStrings(a.config.location)
	found = append(found, a.checkSettings(at, rejected)...)
	if a.publishSchema, err = schemacheck.Compile(a.spec.GetPublishSchema()); err != nil {
		found = append(found, brokenSchemaFinding(at, "WithOptions", err))
	}
	return append(found, a.checkOptions()...)
}

// checkSettings validates the endpoint's settings against the transport's schema. It
// skips fields that already have a finding in the given list.
func (a *attachedEndpoint) checkSettings(base Finding, known []Finding) []Finding {
	schema, err := schemacheck.Compile(a.spec.GetSettingsSchema())
	if err != nil {
		return []Finding{brokenSchemaFinding(base, "settings", err)}
	}
	return checkSettings(base, "settings", schema, a.settings, known)
}

// checkOptions validates all subscriptions' options against the transport's schema. It
// compiles the schema once, because an endpoint may have thousands of subscriptions.
func (a *attachedEndpoint) checkOptions() []Finding {
	schema, err := schemacheck.Compile(a.spec.GetSubscriptionSchema())
	var found []Finding
	for _, s := range a.subs {
		if s.hasStartupError {
			continue // this subscription's options could not be encoded
		}
		at := s.newFinding()
		at.Places = locationStrings(s.config.location)
		var invalid []Finding
		if err != nil {
			invalid = []Finding{brokenSchemaFinding(at, "options", err)}
		} else {
			s.options = convertToSchema(s.config.options, s.options, a.spec.GetSubscriptionSchema())
			invalid = checkSettings(at, "options", schema, s.options, nil)
		}
		s.hasStartupError = len(invalid) > 0
		found = append(found, invalid...)
	}
	return found
}

// errorFindings converts a failed plugin start or call into findings.
func (a *attachedEndpoint) errorFindings(option string, err error) []Finding {
	f := a.newFinding()
	f.Option, f.Message, f.Err, f.Places = option, errtext.Screenful(err.Error()), err, locationStrings(a.config.location)
	var start *process.StartError
	var fault *core.Fault
	var violation *endpoint.ProtocolError
	switch {
	case errors.As(err, &violation):
		f.Fix = "report it to the transport's author"
	case errors.Is(err, context.DeadlineExceeded):
		f.Message = "timed out waiting for the plugin"
		f.Fix = "check the plugin's log, the broker and the machine's load; a Go service can also raise WithStartLimit or WithConnectLimit"
	case errors.As(err, &start):
		f.Message, f.Fix = fmt.Sprintf("%s: %s", start.Stage, start.Reason), start.Fix
		if start.Path != "" {
			f.Message = start.Path + ": " + f.Message
		}
		if start.Output != "" {
			f.Message += fmt.Sprintf("; it printed %q", start.Output)
		}
	case errors.As(err, &fault) && len(fault.Diagnostics) > 0:
		found := settingFindings(f, option, fault.Diagnostics)
		for i := range found {
			found[i].Message = cmp.Or(found[i].Message, errtext.Screenful(fault.Message))
		}
		return found
	}
	return []Finding{f}
}

// checkStdio reports if Plugin.Stdio is missing or is set needlessly.
func (a *attachedEndpoint) checkStdio() []Finding {
	f := a.newFinding()
	f.Option, f.Places = "Plugin.Stdio", locationStrings(a.config.location)
	switch {
	case a.lacksStdio():
		f.Message, f.Fix = "the transport needs the host's standard input and output", "set Plugin.Stdio to &host.Stdio{}"
	case a.config.plugin.Stdio != nil && !a.spec.GetWantsStdio():
		f.Message, f.Fix = "the transport does not use standard input and output", "remove Plugin.Stdio"
	default:
		return nil
	}
	return []Finding{f}
}

func (a *attachedEndpoint) lacksStdio() bool {
	return a.spec.GetWantsStdio() && a.config.plugin.Stdio == nil
}

// inspectInitial asks the first plugin process to validate the endpoint's subscriptions
// and destinations. It skips a plugin that failed to start or rejected its settings.
func (a *attachedEndpoint) inspectInitial(ctx context.Context) []Finding {
	if a.initialPlugin == nil || !a.configured {
		return nil
	}
	report, err := a.inspect(ctx, a.initialPlugin.Link())
	if err != nil {
		return a.errorFindings("Inspect", err)
	}
	return a.applyInspection(report)
}

// applyInspection stores the capabilities from an Inspect response and returns its
// findings.
func (a *attachedEndpoint) applyInspection(report *transportpb.InspectResponse) []Finding {
	a.inspected = true
	var found []Finding
	for _, f := range report.GetFindings() {
		found = append(found, pluginFinding(a.newFinding(), f, locationStrings(a.config.location)))
	}
	for i, r := range report.GetRegistrations() {
		s := a.subs[i]
		s.profiles = convert.ToProfiles(r.GetProfiles())
		s.profileNames = r.GetProfileNames()
		s.queues, s.group, s.temporary = r.GetQueues(), r.Group, r.GetTemporary()
		s.sharedQueue = r.GetSharedQueue()
		if s.hasStartupError && len(s.profiles) == 0 {
			continue // the plugin's findings would repeat the host's error about the options
		}
		for _, f := range r.GetFindings() {
			found = append(found, pluginFinding(s.newFinding(), f, locationStrings(s.config.location)))
			s.hasStartupError = s.hasStartupError || !f.GetWarning()
		}
	}
	a.targetReports = report.GetDestinations()
	for i, t := range a.targetReports {
		to := core.Destination{Endpoint: a.config.name, Name: a.usage.request.Destinations[i].GetName()}
		for _, f := range t.GetFindings() {
			for _, u := range a.usage.users[i] {
				found = append(found, u.finding(a, to, f))
			}
		}
	}
	return found
}

// pluginFinding converts a plugin's finding. It takes the endpoint and subscription
// from base.
func pluginFinding(base Finding, f *transportpb.Finding, ps []string) Finding {
	base.Option, base.Message, base.Fix = errtext.Screenful(f.GetOption()), errtext.Screenful(f.GetMessage()), errtext.Screenful(f.GetFix())
	base.Warning = f.GetWarning()
	base.Places = ps
	return base
}

// finding converts a plugin's finding about a destination that u declared.
func (u destinationUser) finding(a *attachedEndpoint, to core.Destination, f *transportpb.Finding) Finding {
	at := u.newFinding(a)
	at.Warning, at.Fix = f.GetWarning(), errtext.Screenful(f.GetFix())
	at.Message = to.String() + ": " + errtext.Screenful(f.GetMessage())
	if o := f.GetOption(); o != "" && o != "name" && o != u.option { // omit the option if the message already names it
		at.Message += " (" + errtext.Screenful(f.GetOption()) + ")"
	}
	return at
}

// addOwnAddresses adds a subscription's own address to the destinations to inspect, for
// each subscription that sends retry copies there. It reports whether it added any.
func (top *topology) addOwnAddresses() bool {
	added := false
	for _, s := range top.subs {
		if own := s.ownAddress(); !own.IsZero() && !s.rules().redirectsRetries() && !s.requestsLocalRetries() {
			top.addDestination(destinationUser{s, "RetryTo", s.config.location}, own, transportpb.Purpose_PURPOSE_RETRY)
			added = true
		}
	}
	return added
}

// ownAddress returns the destination that delivers to this subscription, or zero if it
// has none.
func (s *servedSubscription) ownAddress() core.Destination {
	for _, p := range s.profiles {
		if p.Address != "" {
			return core.Destination{Endpoint: s.endpoint.config.name, Name: p.Address}
		}
	}
	return core.Destination{}
}

// discardInitial stops the plugins that startup has not handed to a supervisor.
func (top *topology) discardInitial() {
	top.eachEndpoint(func(a *attachedEndpoint) []Finding {
		if a.initialPlugin == nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(context.Background(), discardTimeout)
		defer cancel()
		if err := a.initialPlugin.End(ctx); err != nil {
			a.log.Warn("failed to stop plugin", slog.Any("error", err))
		}
		a.initialPlugin = nil
		return nil
	})
}
