// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"net/http"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/hostlink"
)

// hostAPI serves the routes that read or control the running host.
type hostAPI struct {
	host       *host.Host
	name       string
	hasJournal bool
	hidden     redaction
	reword     func([]core.Table) []core.Table
	audit      auditLog
}

type endpoint struct {
	Name         string          `json:"name"`
	Version      string          `json:"version"`
	Capabilities map[string]bool `json:"capabilities"`
	Tables       []core.Table    `json:"explain"`
}

func (a hostAPI) register(mux router) {
	mux.Handle("GET /status", jsonHandler(a.status))
	mux.Handle("GET /endpoints", jsonHandler(a.endpoints))
	mux.Handle("POST /subscriptions/pause", a.audit.wrap("pause", a.control((*host.Subscription).PauseAll)))
	mux.Handle("POST /subscriptions/resume", a.audit.wrap("resume", a.control((*host.Subscription).ResumeAll)))
}

func (a hostAPI) status(r *http.Request) (any, error) {
	h := a.host.Health()
	lines := reasons(h, a.hidden)
	return Status{
		Health: h, Reasons: lines, Notices: notices(&h, lines), Journal: a.hasJournal, Name: a.name, Redacted: a.hidden.names(),
		ReadOnly: r.Context().Value(readOnlyKey{}) != nil, User: userOf(r),
	}, nil
}

func (a hostAPI) endpoints(*http.Request) (any, error) {
	all := []endpoint{}
	described := a.host.Describe()
	brokers := hostlink.Of(a.host).Brokers() // in the same order as the endpoints
	for i, d := range described {
		if a.reword != nil {
			d.Tables = a.reword(d.Tables)
		}
		all = append(all, endpoint{
			Name: d.Name, Version: d.Version, Capabilities: capabilities(d, brokers[i].Searchable), Tables: append([]core.Table{}, d.Tables...),
		})
	}
	return all, nil
}

// capabilities reports which features a plugin supports. Some of them may depend on the endpoint's settings.
func capabilities(d host.EndpointDescription, searchable bool) map[string]bool {
	some := func(has func(core.Capabilities) bool) bool { return slices.ContainsFunc(d.Capabilities, has) }
	return map[string]bool{
		"acks":            some(func(c core.Capabilities) bool { return c.Ack != core.AckNone }),
		"nacks":           some(func(c core.Capabilities) bool { return c.Requeue != core.RequeueNone }),
		"delayed_nacks":   some(func(c core.Capabilities) bool { return c.Requeue == core.RequeueDelayed }),
		"delivery_counts": some(func(c core.Capabilities) bool { return c.Counts == core.CountNative }),
		"ordering":        some(func(c core.Capabilities) bool { return c.Order != core.OrderNone || c.OrdersKeys }),
		"headers":         d.Publishing.Headers != core.HeadersNone,
		"delayed_publish": d.Publishing.MaxDelay > 0,
		"deduplication":   d.Publishing.Dedups,
		"requests":        d.Requests,
		"queue_search":    searchable,
		"seek":            d.Seeks,
	}
}

func (a hostAPI) control(change func(*host.Subscription, context.Context) error) changeHandler {
	return func(r *http.Request) (any, []any, error) {
		var target struct {
			Endpoint     string `json:"endpoint"`
			Subscription string `json:"subscription"`
		}
		if err := readJSON(r, &target); err != nil {
			return nil, nil, err
		}
		s := a.host.LookupSubscription(target.Endpoint, target.Subscription)
		if s == nil {
			return nil, nil, errorf(http.StatusNotFound, "no running subscription %q on endpoint %q: see /api/v1/status", target.Subscription, target.Endpoint)
		}
		attrs := []any{"endpoint", target.Endpoint, "subscription", target.Subscription}
		if err := change(s, r.Context()); err != nil {
			return nil, attrs, errorf(http.StatusServiceUnavailable, "%w; repeat the request when the journal is available", err)
		}
		return map[string]bool{"paused": s.Paused()}, attrs, nil
	}
}
