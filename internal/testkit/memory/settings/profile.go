// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
)

// Profile is the JSON form of core.Capabilities. An empty mode means the weakest one.
type Profile struct {
	Ack       string        `json:"ack,omitempty" enum:"none,single,cumulative"`
	Requeue   string        `json:"requeue,omitempty" enum:"none,now,delayed"`
	MaxDelay  core.Duration `json:"max_delay,omitzero"`
	MaxHold   core.Duration `json:"max_hold,omitzero"`
	Extend    bool          `json:"extend,omitempty"`
	Reject    string        `json:"reject,omitempty" enum:"none,drops,dead-letters"`
	Counts    string        `json:"counts,omitempty" enum:"none,native"`
	Address   string        `json:"address,omitempty" doc:"Retry address; own means the subscription's name."`
	Unsettled string        `json:"unsettled,omitempty" enum:"lost,on-resume,on-disconnect,on-timeout,on-rebalance"`
	Durable   bool          `json:"durable,omitempty"`
	Order     string        `json:"order,omitempty" enum:"none,per-scope,total"`

	Overcounts    bool   `json:"overcounts,omitempty"`
	MaxDeliveries uint32 `json:"max_deliveries,omitempty" doc:"Declared, but not enforced."`
	FansOut       bool   `json:"fans_out,omitempty"`
	OrdersKeys    bool   `json:"orders_keys,omitempty" doc:"One consumer at a time gets a key's messages."`
	Refunds       bool   `json:"refunds,omitempty" doc:"Declared for a test that opens the subscriptions itself."`
}

// The names of the modes, indexed by core's constants.
var (
	ackModes       = [...]string{"none", "single", "cumulative"}
	requeueModes   = [...]string{"none", "now", "delayed"}
	rejectModes    = [...]string{"none", "drops", "dead-letters"}
	countModes     = [...]string{"none", "native"}
	unsettledModes = [...]string{"lost", "on-resume", "on-disconnect", "on-timeout", "on-rebalance"}
	orderModes     = [...]string{"none", "per-scope", "total"}
	confirmModes   = [...]string{"nothing", "queued", "handed-over", "stored"}
	retentionModes = [...]string{"nothing", "process", "transport"}
	headerModes    = [...]string{"none", "native-text", "native-bytes", "enveloped"}
)

// ProfileOf converts a capability set to its JSON form.
func ProfileOf(c core.Capabilities) Profile {
	return Profile{
		Ack:       ackModes[c.Ack],
		Requeue:   requeueModes[c.Requeue],
		MaxDelay:  core.Duration(c.MaxDelay),
		MaxHold:   core.Duration(c.MaxHold),
		Extend:    c.Extend,
		Reject:    rejectModes[c.Reject],
		Counts:    countModes[c.Counts],
		Address:   c.Address,
		Unsettled: unsettledModes[c.Unsettled],
		Durable:   c.Durable,
		Order:     orderModes[c.Order],

		Overcounts: c.Overcounts, MaxDeliveries: c.MaxDeliveries, FansOut: c.FansOut, OrdersKeys: c.OrdersKeys, Refunds: c.Refunds,
	}
}

// Capabilities parses the profile of the named subscription. An error is a *core.Fault
// whose diagnostic paths start with path.
func (p Profile) Capabilities(name, path string) (core.Capabilities, error) {
	r := parser{path: path}
	c := core.Capabilities{
		Ack:       core.AckMode(r.mode("ack", p.Ack, ackModes[:], 0)),
		Requeue:   core.RequeueMode(r.mode("requeue", p.Requeue, requeueModes[:], 0)),
		MaxDelay:  r.duration("max_delay", p.MaxDelay),
		MaxHold:   r.duration("max_hold", p.MaxHold),
		Extend:    p.Extend,
		Reject:    core.RejectMode(r.mode("reject", p.Reject, rejectModes[:], 0)),
		Counts:    core.CountMode(r.mode("counts", p.Counts, countModes[:], 0)),
		Address:   p.Address,
		Unsettled: core.Unsettled(r.mode("unsettled", p.Unsettled, unsettledModes[:], 0)),
		Durable:   p.Durable,
		Order:     core.OrderMode(r.mode("order", p.Order, orderModes[:], 0)),

		Overcounts: p.Overcounts, MaxDeliveries: p.MaxDeliveries, FansOut: p.FansOut, OrdersKeys: p.OrdersKeys, Refunds: p.Refunds,
	}
	if c.Address == Own {
		c.Address = name
	}
	return c, r.err()
}

// Publishing parses the destination's capabilities. An error is a *core.Fault whose
// diagnostic paths start with path.
func (d Destination) Publishing(path string) (core.Publishing, error) {
	r := parser{path: path}
	p := core.Publishing{
		Confirms:   core.Confirm(r.mode("confirms", d.Confirms, confirmModes[:], int(core.ConfirmStored))),
		Retains:    core.Retention(r.mode("retains", d.Retains, retentionModes[:], int(core.RetainTransport))),
		MaxDelay:   r.duration("max_delay", d.MaxDelay),
		Dedups:     d.Dedups,
		Headers:    core.HeaderMode(r.mode("headers", d.Headers, headerModes[:], int(core.HeadersNativeBytes))),
		Repeats:    !d.NoRepeats,
		MaxBytes:   d.MaxBytes,
		MaxHeaders: d.MaxHeaders,
	}
	if d.MaxBytes < 0 {
		r.reject("max_bytes", "is negative", "give 0 for no limit")
	}
	if d.MaxHeaders < 0 {
		r.reject("max_headers", "is negative", "give 0 for no limit")
	}
	return p, r.err()
}

// DestinationOf converts publishing capabilities to their JSON form.
func DestinationOf(p core.Publishing) Destination {
	return Destination{
		Confirms: confirmModes[p.Confirms], Retains: retentionModes[p.Retains], Headers: headerModes[p.Headers],
		MaxDelay: core.Duration(p.MaxDelay), Dedups: p.Dedups, NoRepeats: !p.Repeats,
		MaxBytes: p.MaxBytes, MaxHeaders: p.MaxHeaders,
	}
}

// parser converts settings and collects a diagnostic for each invalid one.
type parser struct {
	path        string
	diagnostics []core.Diagnostic
}

func (p *parser) reject(field, message, fix string) {
	p.diagnostics = append(p.diagnostics, core.Diagnostic{Path: p.path + "." + field, Message: message, Fix: fix})
}

func (p *parser) mode(field, name string, names []string, fallback int) int {
	if name == "" {
		return fallback
	}
	i := slices.Index(names, name)
	if i < 0 {
		p.reject(field, fmt.Sprintf("%q is unknown", name), fmt.Sprintf("give one of %q", names))
		return 0
	}
	return i
}

func (p *parser) duration(field string, d core.Duration) time.Duration {
	if d < 0 {
		p.reject(field, "is negative", "give 0 for no limit")
		return 0
	}
	return time.Duration(d)
}

func (p *parser) err() error {
	if len(p.diagnostics) == 0 {
		return nil
	}
	return &core.Fault{Code: core.FaultInvalid, Message: "read memory settings", Diagnostics: p.diagnostics}
}
