// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// transport adapts a Driver to the SDK.
type transport[S any] struct{ driver *Driver[S] }

func (t transport[S]) Describe() pluginapi.Spec {
	d := t.driver
	ceilings := []core.Capabilities{pluginapi.HeldCapabilities(d.Capabilities)}
	if c := ceilings[0]; c.Reject == core.RejectDeadLetters {
		c.Reject = core.RejectDrops // CheckSource may switch to this mode, and no reject mode includes another
		ceilings = append(ceilings, c)
	}
	return pluginapi.Spec{
		Name: d.Name, Version: d.Version,
		Settings: pluginapi.SchemaOf[S](), Subscription: d.SubscriptionOptions, Publish: d.PublishOptions,
		Ceilings: ceilings, Publishing: d.Publishing,
		Requests: d.Requests, Seeks: d.Seeks, LinkStates: true, OriginFormat: d.OriginFormat,
		Env: d.Env, CloudEventsPrefix: d.CloudEventsPrefix, Tools: d.Tools, Typical: d.Typical,
		ListsQueues: d.ListsQueues, ChangesQueues: d.ChangesQueues,
	}
}

func (t transport[S]) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	if t.driver.Dial == nil {
		return nil, &core.Fault{Code: core.FaultInternal, Message: "the driver has no Dial function: set Driver.Dial"}
	}
	e := &endpoint[S]{driver: t.driver, log: cmp.Or(s.Logger, slog.New(slog.DiscardHandler)), lost: s.Lost}
	if err := s.Bind(&e.settings); err != nil {
		return nil, err
	}
	if check := t.driver.CheckSettings; check != nil {
		if err := check(&e.settings); err != nil {
			return nil, invalidFault(err)
		}
	}
	return e, nil
}

// endpoint is a Driver with its settings.
type endpoint[S any] struct {
	driver   *Driver[S]
	settings S
	log      *slog.Logger
	lost     *pluginapi.LossCounter
}

func (e *endpoint[S]) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	id := cmp.Or(string(resume), rand.Text())
	link, err := connect(ctx, e.log, func(ctx context.Context) (Session, error) {
		return e.driver.Dial(ctx, Endpoint[S]{Settings: &e.settings, Logger: e.log, InstanceID: id, Lost: e.lost})
	})
	if err != nil {
		return nil, err
	}
	c := newConn(e, link, e.lost, []byte(id))
	c.retriesReads = e.driver.RetriesReads
	return c, nil
}

func (e *endpoint[S]) Inspect(u pluginapi.Usage) (in pluginapi.Inspection) {
	sources := make([]Source, len(u.Registrations))
	in.Registrations = make([]pluginapi.RegistrationReport, len(u.Registrations))
	for i, r := range u.Registrations {
		report := &in.Registrations[i]
		var err error
		if sources[i], err = e.source(r); err != nil {
			report.Findings = findings(err)
			continue
		}
		report.Profiles = []core.Capabilities{pluginapi.HeldCapabilities(sources[i].Capabilities)}
		report.Queues, report.Group, report.Temporary = sources[i].Queues, sources[i].Group, sources[i].Temporary
		report.SharedQueue = sources[i].SharedQueue
		for _, f := range sources[i].Risks {
			f.Risk = true
			report.Findings = append(report.Findings, f)
		}
		for j, other := range u.Registrations[:i] {
			if other.Name == r.Name && sources[j].Group == sources[i].Group {
				report.Shares = append(report.Shares, other.ID)
				in.Registrations[j].Shares = append(in.Registrations[j].Shares, r.ID)
			}
		}
	}
	for _, t := range u.Destinations {
		in.Destinations = append(in.Destinations, e.inspectDestination(t.Name, u.Registrations, sources))
	}
	return in
}

func (e *endpoint[S]) inspectDestination(name string, regs []pluginapi.Registration, sources []Source) (report pluginapi.TargetReport) {
	var err error
	if report.Publishing, err = e.destination(name); err != nil {
		report.Findings = findings(err)
		return report
	}
	for i, r := range regs {
		switch matches := sources[i].Matches; {
		case matches == nil && r.Name == name:
			report.ReturnsTo, report.Exactly = append(report.ReturnsTo, r.ID), append(report.Exactly, r.ID)
		case matches != nil && matches(name):
			report.ReturnsTo = append(report.ReturnsTo, r.ID)
		}
	}
	if report.Publishing.Retains == core.RetainProcess && len(report.ReturnsTo) == 0 {
		report.Findings = []pluginapi.Finding{{Message: "only this process can read it, and no subscription does", Fix: "subscribe to it, or use another endpoint"}}
	}
	return report
}

var errEmptyName = &core.Fault{Code: core.FaultInvalid, Message: "check name", Diagnostics: []core.Diagnostic{
	{Path: "name", Message: "is empty", Fix: "name a topic, queue or stream"},
}}

func (e *endpoint[S]) source(r pluginapi.Registration) (Source, error) {
	source := Source{Capabilities: e.driver.Capabilities}
	if r.Name == "" {
		return source, errEmptyName
	}
	if source.Capabilities.Address != "" {
		source.Capabilities.Address = r.Name
	}
	if check := e.driver.CheckSource; check != nil {
		if err := check(&e.settings, r, &source); err != nil {
			return source, invalidFault(err)
		}
	}
	// These sources redeliver in an order that this package does not track. A commit
	// could then cover a message that has not been handled.
	if c := source.Capabilities; c.Rewinds || c.Ack == core.AckCumulative && c.Unsettled == core.UnsettledOnTimeout {
		return source, invalidFault(errors.New("package driver supports neither Rewinds nor cumulative acks with UnsettledOnTimeout: implement pluginapi.Transport"))
	}
	return source, nil
}

func (e *endpoint[S]) destination(name string) (core.Publishing, error) {
	p := e.driver.Publishing
	if name == "" {
		return p, errEmptyName
	}
	if check := e.driver.CheckDestination; check != nil {
		if err := check(&e.settings, name, &p); err != nil {
			return p, invalidFault(err)
		}
	}
	return p, nil
}

// findings returns one finding for each diagnostic in err.
func findings(err error) []pluginapi.Finding {
	f := toFault(err)
	if len(f.Diagnostics) == 0 {
		return []pluginapi.Finding{{Message: f.Message}}
	}
	all := make([]pluginapi.Finding, len(f.Diagnostics))
	for i, d := range f.Diagnostics {
		all[i] = pluginapi.Finding{Option: d.Path, Message: cmp.Or(d.Message, f.Message), Fix: d.Fix}
	}
	return all
}
