// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"context"
	"log/slog"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/pluginapi"
)

type endpoint struct {
	transport  *Transport
	settings   settings.Settings
	name       string
	generation uint64
	log        *slog.Logger
	link       *link // the broker connection, set by Connect, or by Configure if it connects early
}

func (e *endpoint) logger() *slog.Logger {
	if e.log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return e.log
}

// Inspect reports the capabilities and findings that the settings specify.
func (e *endpoint) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	e.transport.onInspect(u)
	var in pluginapi.Inspection
	if err := e.link.reachPoint(context.Background(), memory.AtInspect, ""); err != nil {
		in.Findings = []pluginapi.Finding{{Message: err.Error(), Fix: "remove the injected failure"}}
	}
	for _, r := range u.Registrations {
		src := e.settings.Source(r.Name)
		report := pluginapi.RegistrationReport{
			Profiles: effectiveProfiles(src, capabilities(r, src, src.Profiles)),
			Findings: findings(src.Refuse, src.Warn),
		}
		in.Registrations = append(in.Registrations, report)
	}
	for _, t := range u.Destinations {
		d := e.settings.Destination(t.Name)
		p, _ := d.Publishing(t.Name) // Configure has already validated these settings
		report := pluginapi.TargetReport{Publishing: p, Findings: findings(d.Refuse, d.Warn)}
		for _, r := range u.Registrations {
			if r.Name == t.Name || e.transport.match(r.Name, t.Name) {
				report.ReturnsTo = append(report.ReturnsTo, r.ID)
			}
			if r.Name == t.Name && !strings.HasSuffix(r.Name, "*") {
				report.Exactly = append(report.Exactly, r.ID)
			}
		}
		in.Destinations = append(in.Destinations, report)
	}
	return in
}

// capabilities parses profiles that Configure has already validated.
func capabilities(r pluginapi.Registration, src settings.Source, ps []settings.Profile) []core.Capabilities {
	cs := make([]core.Capabilities, len(ps))
	for i, p := range ps {
		cs[i], _ = p.Capabilities(r.Name, "")
		if src.OrdersOnRequest && !r.KeepOrder || !strings.HasSuffix(r.Name, src.OrderedSuffix) {
			cs[i].OrdersKeys = false
		}
	}
	return cs
}

// effectiveProfiles returns the profiles as the host sees them through pluginapi.Held,
// if that is enabled.
func effectiveProfiles(src settings.Source, cs []core.Capabilities) []core.Capabilities {
	if src.Held {
		for i := range cs {
			cs[i] = pluginapi.HeldCapabilities(cs[i])
		}
	}
	return cs
}

func findings(refuse, warn string) []pluginapi.Finding {
	var fs []pluginapi.Finding
	if refuse != "" {
		fs = append(fs, pluginapi.Finding{Option: "refuse", Message: refuse, Fix: "remove the setting"})
	}
	if warn != "" {
		fs = append(fs, pluginapi.Finding{Warning: true, Option: "warn", Message: warn, Fix: "remove the setting"})
	}
	return fs
}

// Connect attaches the plugin to the broker. On failure it closes the link, so it can
// be called again.
func (e *endpoint) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	if e.link == nil {
		e.link = newLink(e.transport, e.settings.Address, e.logger())
		if err := e.link.open(ctx, e.name, e.generation); err != nil {
			e.closeLink()
			return nil, unavailable("dial the memory broker", err)
		}
	}
	c := &conn{endpoint: e, link: e.link}
	if err := c.link.reachPoint(ctx, memory.AtConnect, ""); err != nil {
		e.closeLink()
		return nil, err
	}
	session := string(resume)
	if session == "" {
		session = e.settings.Session
	}
	if err := c.link.openSession(ctx, session); err != nil {
		e.closeLink()
		return nil, err
	}
	return c, nil
}

func (e *endpoint) closeLink() {
	e.link.stop()
	e.link = nil
}
