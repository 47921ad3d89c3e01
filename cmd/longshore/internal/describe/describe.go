// SPDX-License-Identifier: Apache-2.0

// Package describe formats a plugin's capabilities and settings for longshore plugin
// describe. [From] converts the plugin's response to a [Plugin], which can be printed
// as text or encoded as JSON.
package describe

import (
	"encoding/json"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Plugin is a plugin's description of itself.
type Plugin struct {
	Name          string      `json:"name"`
	Version       string      `json:"version"`
	Restarts      bool        `json:"restarts"`    // the plugin can be restarted after a crash
	WantsStdio    bool        `json:"wants_stdio"` // the plugin needs the standard input and output of its host
	Requests      bool        `json:"requests"`
	Seeks         bool        `json:"seeks"`
	ListsQueues   bool        `json:"lists_queues,omitempty"`
	ChangesQueues bool        `json:"changes_queues,omitempty"`
	LinkStates    bool        `json:"link_states"`
	Sources       []Source    `json:"sources"`    // best-case subscription capabilities
	Publishing    Destination `json:"publishing"` // best-case publishing capabilities
	Schemas       Schemas     `json:"schemas"`
	Env           []string    `json:"env,omitempty"` // the environment variables that the plugin requests
}

// Schemas holds the JSON Schemas of a plugin's settings and options. A missing schema
// is nil.
type Schemas struct {
	Settings     json.RawMessage `json:"settings"`
	Subscription json.RawMessage `json:"subscription"`
	Publish      json.RawMessage `json:"publish"`
}

// Source is one set of subscription capabilities. An empty duration means no limit.
type Source struct {
	Ack        core.AckMode     `json:"ack"`
	Requeue    core.RequeueMode `json:"requeue"`
	MaxDelay   string           `json:"max_delay,omitempty"`
	MaxHold    string           `json:"max_hold,omitempty"`
	Extend     bool             `json:"extend"`
	Reject     core.RejectMode  `json:"reject"`
	Counts     core.CountMode   `json:"counts"`
	Recounts   bool             `json:"recounts,omitempty"` // the delivery count is not persisted
	OwnAddress bool             `json:"own_address"`        // messages published to the subscription's address come back to it
	Unsettled  core.Unsettled   `json:"unsettled"`
	Durable    bool             `json:"durable"`
	Order      core.OrderMode   `json:"order"`
	Rewinds    bool             `json:"rewinds,omitempty"` // a requeue rewinds the partition to that message

	Overcounts    bool   `json:"overcounts,omitempty"`     // the count includes prefetched messages
	MaxDeliveries uint32 `json:"max_deliveries,omitempty"` // the broker discards a message after this many deliveries
	FansOut       bool   `json:"fans_out,omitempty"`       // a copy would reach other consumer groups
	OrdersKeys    bool   `json:"orders_keys,omitempty"`    // the broker keeps each key's order
	Refunds       bool   `json:"refunds,omitempty"`        // an unhandled message can be requeued without counting an attempt
}

// Destination is a set of publishing capabilities.
type Destination struct {
	Confirms   core.Confirm    `json:"confirms"`
	Retains    core.Retention  `json:"retains"`
	MaxDelay   string          `json:"max_delay,omitempty"`
	Dedups     bool            `json:"dedups"`
	Headers    core.HeaderMode `json:"headers"`
	MaxBytes   int64           `json:"max_bytes,omitempty"`
	MaxHeaders int             `json:"max_headers,omitempty"`
}

// From converts the response of the Describe RPC.
func From(d *transportpb.DescribeResponse) Plugin {
	p := Plugin{
		Name:          d.GetName(),
		Version:       d.GetVersion(),
		Restarts:      d.GetRestart() != transportpb.RestartMode_RESTART_MODE_NEVER,
		WantsStdio:    d.GetWantsStdio(),
		Requests:      d.GetRequests(),
		Seeks:         d.GetSeeks(),
		ListsQueues:   d.GetListsQueues(),
		ChangesQueues: d.GetChangesQueues(),
		LinkStates:    d.GetLinkStates(),
		Env:           d.GetEnv(),
		Sources:       []Source{},
		Publishing:    destination(convert.ToPublishing(d.GetPublishing())),
		Schemas: Schemas{
			Settings:     validJSON(d.GetSettingsSchema()),
			Subscription: validJSON(d.GetSubscriptionSchema()),
			Publish:      validJSON(d.GetPublishSchema()),
		},
	}
	for _, c := range convert.ToProfiles(d.GetCeilings()) {
		p.Sources = append(p.Sources, source(c))
	}
	return p
}

// validJSON returns b, or nil if b is invalid JSON that would break the output.
func validJSON(b []byte) json.RawMessage {
	if !json.Valid(b) {
		return nil
	}
	return b
}

func source(c core.Capabilities) Source {
	return Source{
		Ack: c.Ack, Requeue: c.Requeue, MaxDelay: formatLimit(c.MaxDelay), MaxHold: formatLimit(c.MaxHold), Extend: c.Extend,
		Reject: c.Reject, Counts: c.Counts, Recounts: c.Recounts, OwnAddress: c.Address != "", Unsettled: c.Unsettled, Durable: c.Durable,
		Order: c.Order, Rewinds: c.Rewinds, Overcounts: c.Overcounts, MaxDeliveries: c.MaxDeliveries, FansOut: c.FansOut,
		OrdersKeys: c.OrdersKeys, Refunds: c.Refunds,
	}
}

func destination(p core.Publishing) Destination {
	return Destination{
		Confirms: p.Confirms, Retains: p.Retains, MaxDelay: formatLimit(p.MaxDelay), Dedups: p.Dedups, Headers: p.Headers,
		MaxBytes: p.MaxBytes, MaxHeaders: p.MaxHeaders,
	}
}

func formatLimit(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}
