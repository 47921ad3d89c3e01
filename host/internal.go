// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/plugin/probe"
	"github.com/longshore-go/longshore/internal/plugin/process"
)

// Internal is for longshore's own tools and test kits. Services must not use its result, which can
// change in any release.
func (h *Host) Internal() any {
	h.mustExist("Internal")
	return internals{h}
}

var _ hostlink.Host = internals{}

// internals implements [hostlink.Host], which documents its methods.
type internals struct{ host *Host }

// linkState holds the host's state for tools and test kits, which reach it through the type internals.
type linkState struct {
	skipsDestinationCheck bool
	checkSource           func(core.Capabilities) error
	runner                hostlink.Runner
	onStarted             []func()

	// The host's mutex guards the following fields.
	onRun   func(hostlink.Parts)
	checked hostlink.Checked
}

func (i internals) SkipDestinationCheck() { i.host.link.skipsDestinationCheck = true }

func (i internals) CheckSources(check func(core.Capabilities) error) { i.host.link.checkSource = check }

func (i internals) LinkLike(other hostlink.Host) {
	i.host.options.linked = other.(internals).host.options.linked
}

func (i internals) SetRunner(run hostlink.Runner) { i.host.link.runner = run }

func (i internals) RunWithApp(ctx context.Context) error { return i.host.runWithApp(ctx) }

func (i internals) OnStarted(started func()) {
	i.host.link.onStarted = append(i.host.link.onStarted, started)
}

func (i internals) OnRun(observe func(hostlink.Parts)) {
	i.host.mu.Lock()
	defer i.host.mu.Unlock()
	i.host.link.onRun = observe
}

func (i internals) Checked() hostlink.Checked {
	i.host.mu.Lock()
	defer i.host.mu.Unlock()
	return i.host.link.checked
}

func (i internals) Brokers() []queue.Broker {
	if r := i.host.startedRun("Brokers"); r != nil {
		return r.brokers()
	}
	return nil
}

func (i internals) Endpoint(name string) probe.Endpoint {
	r := i.host.startedRun("Endpoint")
	if r == nil {
		return probe.Endpoint{}
	}
	a := r.byName[name]
	e := a.view(true)
	if g := a.supervisor.Current(); g != nil && g.FindsDestinations {
		e.Finder, e.FindsSources = g.Link(), g.FindsSources
	}
	return e
}

func (i internals) Plugin(endpoint string) process.Generation {
	if r := i.host.run.Load(); r != nil {
		if g := r.byName[endpoint].supervisor.Current(); g != nil {
			return g.Generation
		}
	}
	return nil
}

// recordCheck saves the results of the startup checks, for internals.Checked to return.
func (r *run) recordCheck(isValid bool) {
	checked := hostlink.Checked{View: probe.View{}}
	for _, a := range r.endpoints {
		checked.View[a.config.name] = a.view(isValid)
	}
	if isValid {
		checked.Brokers = r.brokers()
		for _, s := range r.subs {
			if s.declared.Reply.State == fate.RouteOpen {
				checked.Replying = append(checked.Replying, s.endpoint.config.To(s.config.name))
			}
		}
	}
	r.host.mu.Lock()
	defer r.host.mu.Unlock()
	r.host.link.checked = checked
}

// toolFindings applies the function that was passed to CheckSources, if any.
func (s *servedSubscription) toolFindings(profiles []core.Capabilities) []Finding {
	check := s.endpoint.run.host.link.checkSource
	if check == nil {
		return nil
	}
	for _, c := range profiles {
		if err := check(c); err != nil {
			f := s.newFinding()
			f.Message = err.Error()
			f.Err = err
			return []Finding{f}
		}
	}
	return nil
}

// view returns a description of the endpoint for the operator tools.
func (a *attachedEndpoint) view(isValid bool) probe.Endpoint {
	e := probe.Endpoint{Description: a.spec}
	for _, s := range a.config.subs {
		if s.handler != nil && s.handler.rules.inbox != nil {
			e.InboxRetentions = append(e.InboxRetentions, s.handler.rules.inbox.Retention)
		}
	}
	if isValid {
		fixed, _ := a.declaredDestinations()
		e.Fixed = append(a.sources(), fixed...)
	}
	return e
}

// notifyTestKit calls the function that was passed to OnRun, if any.
func (h *Host) notifyTestKit() {
	var parts hostlink.Parts
	h.mu.Lock()
	observe := h.link.onRun
	for _, e := range h.endpoints {
		if t := e.plugin.InProcess; t != nil {
			parts.InProcess = append(parts.InProcess, t)
		}
	}
	h.mu.Unlock()
	if observe == nil {
		return
	}
	if j := &h.options.journal; j.KeepsNames() {
		parts.ReadScheduled = j.ReadScheduled
	}
	observe(parts)
}
