// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"context"
	"log/slog"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/streamkey"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

// endpoint is the configured transport.
type endpoint struct {
	transport *Transport
	settings  settings.Settings
	stdio     *pluginapi.Stdio
	log       *slog.Logger
	losses    *pluginapi.LossCounter
}

// Inspect reports the capabilities of each subscription and destination, and rejects
// invalid stream keys.
func (e *endpoint) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	var in pluginapi.Inspection
	for _, r := range u.Registrations {
		in.Registrations = append(in.Registrations, pluginapi.RegistrationReport{
			Profiles: []core.Capabilities{e.capabilities(r.Name)},
			Shares:   otherIDs(u.Registrations, r.ID),
			Findings: keyFindings(r.Name),
		})
	}
	for _, t := range u.Destinations {
		report := pluginapi.TargetReport{Publishing: e.publishing(false), Findings: keyFindings(t.Name)}
		if e.settings.Loopback {
			for _, r := range u.Registrations {
				if r.Name == t.Name {
					report.ReturnsTo = append(report.ReturnsTo, r.ID)
				}
			}
			report.Exactly = report.ReturnsTo
			report.Publishing = e.publishing(len(report.ReturnsTo) > 0)
		}
		in.Destinations = append(in.Destinations, report)
	}
	return in
}

// otherIDs returns the ids of all registrations except the given one. Inspect reports
// them as competing for the same messages, because all read the one standard input.
func otherIDs(rs []pluginapi.Registration, id uint32) []uint32 {
	var ids []uint32
	for _, r := range rs {
		if r.ID != id {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

func keyFindings(key string) []pluginapi.Finding {
	if streamkey.Valid(key) {
		return nil
	}
	return []pluginapi.Finding{{Option: "name", Message: quote(key) + " is not a valid stream key", Fix: streamkey.Fix}}
}

// capabilities returns the capabilities of a subscription. Pipes have no acks.
func (e *endpoint) capabilities(key string) core.Capabilities {
	c := core.Capabilities{Order: core.OrderTotal}
	if e.settings.Loopback {
		c.Address = key
	}
	return c
}

// publishing returns the capabilities of a destination. If isLoopback is true, its
// messages never leave the process.
func (e *endpoint) publishing(isLoopback bool) core.Publishing {
	p := core.Publishing{
		Confirms: core.ConfirmHandedOver, Headers: core.HeadersEnveloped, Repeats: true, HeaderOrder: true,
		MaxBytes: int64(MaxPublish), MaxHeaders: MaxPublishHeaders,
	}
	switch {
	case isLoopback:
		p.Confirms, p.Retains = core.ConfirmQueued, core.RetainProcess
	case e.settings.PlainOutput:
		p.Headers, p.Repeats, p.HeaderOrder = core.HeadersNone, false, false
	}
	return p
}

// Connect starts the goroutine that writes standard output. The input is not read until
// a subscription asks for messages.
func (e *endpoint) Connect(context.Context, []byte) (pluginapi.Conn, error) {
	log := e.log
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	c := &conn{endpoint: e, log: log}
	c.writer = newWriter(e.stdio.Out, e.settings.PlainOutput, e.transport.now, log, c.onOutputFailure)
	c.stdin = newStdinReader(e.stdio.In, e.settings, e.transport.maxLine, log, e.losses)
	return c, nil
}
