// SPDX-License-Identifier: Apache-2.0

package host

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
)

// EndpointDescription is what the host learned about an endpoint at startup. It holds no
// settings.
type EndpointDescription struct {
	Name    string
	Version string // the plugin's version
	// Capabilities and Publishing are upper bounds. Depending on its settings, a
	// subscription or destination may support less.
	Capabilities []core.Capabilities
	Publishing   core.Publishing
	Requests     bool // the plugin supports request and reply
	Seeks        bool // the plugin supports [Subscription.Seek]
	// Tables has the result of [Host.Explain] for each of the endpoint's subscriptions.
	Tables []core.Table
}

// Describe returns the endpoints of a running host in registration order, or nil until its
// plugins have started. Unlike [Host.Explain], it starts no process.
func (h *Host) Describe() []EndpointDescription {
	r := h.startedRun("Describe")
	if r == nil {
		return nil
	}
	var all []EndpointDescription
	for _, a := range r.endpoints {
		d := EndpointDescription{
			Name: a.config.name, Version: a.spec.GetVersion(),
			Capabilities: convert.ToProfiles(a.spec.GetCeilings()), Publishing: convert.ToPublishing(a.spec.GetPublishing()),
			Requests: a.spec.GetRequests(), Seeks: a.spec.GetSeeks(),
		}
		for _, s := range a.subs {
			d.Tables = append(d.Tables, s.explain(r.warnings))
		}
		all = append(all, d)
	}
	return all
}

// LookupSubscription returns a subscription of a running host. It returns nil if there is no
// such subscription or the plugins have not started yet.
func (h *Host) LookupSubscription(endpoint, name string) *Subscription {
	if r := h.startedRun("LookupSubscription"); r != nil {
		for _, s := range r.subs {
			if s.endpoint.config.name == endpoint && s.config.name == name {
				return s.config
			}
		}
	}
	return nil
}

// startedRun returns the run that passed its startup checks, or nil.
func (h *Host) startedRun(method string) *run {
	h.mustExist(method)
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.builtRun
}
