// SPDX-License-Identifier: Apache-2.0

// Package reportfile writes the results of a conformance run as JSON or Markdown.
//
// [From] converts a [conform.Report] to a [Report], the stored form. [Report.Write]
// saves it, and [Read] loads the JSON again.
package reportfile

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
)

// Format is the version of the JSON format. Read refuses other versions. Adding a field
// does not change the version.
const Format = 1

// Report holds the results for one plugin with one set of settings. In JSON, durations
// are strings such as "1.5s", and empty optional fields are omitted.
type Report struct {
	Format       int          `json:"format"`
	Plugin       Plugin       `json:"plugin"`
	Subject      Subject      `json:"subject"`
	Capabilities Capabilities `json:"capabilities"`
	Run          Run          `json:"run"`
	Cases        []Case       `json:"cases"` // in the order of the suite
}

// Plugin identifies the tested executable.
type Plugin struct {
	Name     string `json:"name"`
	Version  string `json:"version,omitempty"`
	Checksum string `json:"checksum,omitempty"` // "sha256:" and the hex digest of the executable
	Protocol int    `json:"protocol"`           // negotiated protocol version
}

// Subject is the plugin's configuration, without secrets. The placeholders {case} and
// {dir} represent each case's unique name and directory.
type Subject struct {
	Settings     map[string]any `json:"settings,omitempty"`
	Subscription string         `json:"subscription"`
	Options      map[string]any `json:"options,omitempty"` // subscription options
	Destination  string         `json:"destination,omitempty"`
}

// Capabilities are what the plugin declares for the tested subscription and
// destination.
type Capabilities struct {
	Digest     string      `json:"digest"`               // see conform.Digest
	Profiles   []Profile   `json:"profiles"`             // empty if the plugin cannot subscribe
	Publishing *Publishing `json:"publishing,omitempty"` // nil if the plugin cannot publish
}

// Profile is one set of delivery capabilities. MaxDelay and MaxHold are exclusive
// limits, and 0 means unlimited.
type Profile struct {
	Ack       core.AckMode     `json:"ack"`
	Requeue   core.RequeueMode `json:"requeue"`
	MaxDelay  core.Duration    `json:"max_delay,omitzero"`
	MaxHold   core.Duration    `json:"max_hold,omitzero"`
	Extend    bool             `json:"extend"`
	Reject    core.RejectMode  `json:"reject"`
	Counts    core.CountMode   `json:"counts"`
	Recounts  bool             `json:"recounts,omitempty"` // the source keeps counts only in memory
	Address   bool             `json:"address"`            // the subscription has its own address
	Unsettled core.Unsettled   `json:"unsettled"`
	Durable   bool             `json:"durable"`
	Order     core.OrderMode   `json:"order"`
	Rewinds   bool             `json:"rewinds,omitempty"` // a requeue also redelivers later messages of the scope

	Overcounts    bool   `json:"overcounts,omitempty"`     // the count includes deliveries left unsettled at a graceful shutdown
	MaxDeliveries uint32 `json:"max_deliveries,omitempty"` // the broker discards a message after this many deliveries
	FansOut       bool   `json:"fans_out,omitempty"`       // a copy would reach other consumer groups

	Exclusive      bool `json:"exclusive,omitempty"`       // no other consumer competes for the messages
	ContinuesCount bool `json:"continues_count,omitempty"` // the count continues from the retry count header
	OrdersKeys     bool `json:"orders_keys,omitempty"`     // the broker keeps each key's order
	Refunds        bool `json:"refunds,omitempty"`         // a requeue can leave the delivery count unchanged
}

// Publishing holds the destination's capabilities.
type Publishing struct {
	Confirms    core.Confirm    `json:"confirms"`
	Retains     core.Retention  `json:"retains"`
	MaxDelay    core.Duration   `json:"max_delay,omitzero"` // 0 if delayed delivery is unsupported
	Dedups      bool            `json:"dedups"`
	Headers     core.HeaderMode `json:"headers"`
	Repeats     bool            `json:"repeats"`
	HeaderOrder bool            `json:"header_order,omitempty"`
	MaxBytes    int64           `json:"max_bytes,omitempty"`
	MaxHeaders  int             `json:"max_headers,omitempty"`
	Drops       bool            `json:"drops,omitempty"`      // a confirmed message can be discarded when a consumer falls behind
	Compresses  bool            `json:"compresses,omitempty"` // a message above MaxBytes may fit once it is compressed

	ForwardsCarry bool `json:"forwards_carry,omitempty"` // the host passes a delivery's carry when it forwards the message
	Chains        bool `json:"chains,omitempty"`         // the plugin keeps the order of chained publishes
}

// Run holds the timing and totals of a run.
type Run struct {
	Started       time.Time     `json:"started,omitzero"` // UTC, whole seconds
	Time          core.Duration `json:"time,omitzero"`
	Selected      bool          `json:"selected,omitempty"` // true if only some of the cases were selected
	Passed        int           `json:"passed"`
	Failed        int           `json:"failed"`
	NotApplicable int           `json:"not_applicable"`
	NotRun        int           `json:"not_run"`
}

// Case is the result of one conformance case.
type Case struct {
	ID      string         `json:"id"` // "area/name"
	Claim   string         `json:"claim"`
	Section string         `json:"section,omitempty"` // heading in docs/internals/protocol.md
	Status  conform.Status `json:"status"`
	Reason  string         `json:"reason,omitempty"` // why it does not apply or was not run
	Risk    string         `json:"risk,omitempty"`   // what a user risks because it was not run
	Faults  []string       `json:"faults,omitempty"`
	Notes   []string       `json:"notes,omitempty"`
	Log     []string       `json:"log,omitempty"` // for a failed case, the end of the plugin's log
	Time    core.Duration  `json:"time,omitzero"` // 0 if the case did not run
}

// From converts the suite's results to their stored form.
func From(r *conform.Report) *Report {
	p := &r.Plugin
	report := &Report{
		Format:  Format,
		Plugin:  Plugin{Name: p.Name, Version: p.Version, Checksum: p.Checksum, Protocol: p.Protocol},
		Subject: Subject{Settings: p.Settings, Subscription: p.Subscription, Options: p.Options, Destination: p.Destination},
		Capabilities: Capabilities{
			Digest: p.Digest, Profiles: make([]Profile, len(p.Profiles)), Publishing: newPublishing(p.Publishing),
		},
		Run: Run{
			Started: r.Started.UTC().Truncate(time.Second), Time: roundDuration(r.Time), Selected: r.Selected,
			Passed: r.Count(conform.Passed), Failed: r.Count(conform.Failed),
			NotApplicable: r.Count(conform.NotApplicable), NotRun: r.Count(conform.NotRun),
		},
		Cases: make([]Case, len(r.Results)),
	}
	for i := range p.Profiles {
		report.Capabilities.Profiles[i] = newProfile(&p.Profiles[i])
	}
	for i := range r.Results {
		report.Cases[i] = newCase(&r.Results[i])
	}
	return report
}

func newProfile(c *core.Capabilities) Profile {
	return Profile{
		Ack: c.Ack, Requeue: c.Requeue, MaxDelay: core.Duration(c.MaxDelay), MaxHold: core.Duration(c.MaxHold), Extend: c.Extend,
		Reject: c.Reject, Counts: c.Counts, Recounts: c.Recounts, Address: c.Address != "", Unsettled: c.Unsettled, Durable: c.Durable, Order: c.Order,
		Rewinds: c.Rewinds, Overcounts: c.Overcounts, MaxDeliveries: c.MaxDeliveries, FansOut: c.FansOut,
		Exclusive: c.Exclusive, ContinuesCount: c.ContinuesCount, OrdersKeys: c.OrdersKeys, Refunds: c.Refunds,
	}
}

func newPublishing(p *core.Publishing) *Publishing {
	if p == nil {
		return nil
	}
	return &Publishing{
		Confirms: p.Confirms, Retains: p.Retains, MaxDelay: core.Duration(p.MaxDelay), Dedups: p.Dedups, Headers: p.Headers,
		Repeats: p.Repeats, HeaderOrder: p.HeaderOrder, MaxBytes: p.MaxBytes, MaxHeaders: p.MaxHeaders, Drops: p.Drops,
		Compresses: p.Compresses, ForwardsCarry: p.ForwardsCarry, Chains: p.Chains,
	}
}

func newCase(r *conform.Result) Case {
	c := Case{
		ID: r.Case, Claim: r.Claim, Section: r.Section, Status: r.Status, Reason: r.Reason, Risk: r.Risk,
		Faults: r.Faults, Notes: r.Notes, Log: r.Log,
	}
	if r.Status == conform.Passed || r.Status == conform.Failed {
		c.Time = roundDuration(r.Time)
	}
	return c
}

func roundDuration(d time.Duration) core.Duration {
	return core.Duration(max(d.Round(time.Millisecond), time.Millisecond))
}

// Stable returns a copy without the fields that vary between runs with equal results:
// times, notes, logs, and the plugin's version and checksum. Stable reports can be
// compared, and committed with the plugin's source.
func (r *Report) Stable() *Report {
	s := *r
	s.Plugin.Version, s.Plugin.Checksum = "", ""
	s.Run.Started, s.Run.Time = time.Time{}, 0
	s.Cases = make([]Case, len(r.Cases))
	for i, tc := range r.Cases {
		tc.Time, tc.Notes, tc.Log = 0, nil, nil
		s.Cases[i] = tc
	}
	return &s
}
