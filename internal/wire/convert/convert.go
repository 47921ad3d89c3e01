// SPDX-License-Identifier: Apache-2.0

// Package convert translates between core types and the generated protocol messages.
// FromX converts a core value to protobuf, and ToX converts it back. An unknown enum
// value becomes the zero value, which is the weakest capability.
package convert

import (
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// knownEnum returns v if it is between 0 and last, and 0 otherwise.
func knownEnum[To ~uint8, From ~int32](v From, last To) To {
	if v < 0 || int64(v) > int64(last) {
		return 0
	}
	return To(v)
}

// ValidUTF8 replaces invalid UTF-8 in s, which protobuf strings cannot carry.
func ValidUTF8(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// LastError returns an error's text as the protocol carries it: UTF-8 of at most core.MaxReasonBytes.
func LastError(text string) string {
	if text == "" { // fast path for almost every delivery and verdict
		return ""
	}
	// Replacing invalid bytes can make the text longer, so it is cut again, between two characters.
	text = ValidUTF8(text[:min(len(text), core.MaxReasonBytes+utf8.UTFMax)])
	return strings.ToValidUTF8(text[:min(len(text), core.MaxReasonBytes)], "")
}

// Limits on the listen addresses that an endpoint reports (docs/internals/protocol.md). The host
// displays them and keeps them while the endpoint is up.
const (
	maxAddresses    = 64
	maxAddressBytes = 1024
)

// Addresses returns the valid listen addresses in order, and the number that it
// dropped. It drops those that are empty, unprintable or over the limits.
func Addresses(all []string) (kept []string, dropped int) {
	for _, a := range all {
		if len(kept) == maxAddresses || a == "" || len(a) > maxAddressBytes || !utf8.ValidString(a) ||
			strings.ContainsFunc(a, func(r rune) bool { return !unicode.IsPrint(r) }) {
			dropped++
			continue
		}
		kept = append(kept, a)
	}
	return kept, dropped
}

// FromCapabilities converts c to protobuf.
func FromCapabilities(c core.Capabilities) *transportpb.Capabilities {
	return &transportpb.Capabilities{
		Ack:       transportpb.AckMode(c.Ack),
		Requeue:   transportpb.RequeueMode(c.Requeue),
		MaxDelay:  int64(c.MaxDelay),
		MaxHold:   int64(c.MaxHold),
		Extend:    c.Extend,
		Reject:    transportpb.RejectMode(c.Reject),
		Counts:    transportpb.CountMode(c.Counts),
		Recounts:  c.Recounts,
		Address:   ValidUTF8(c.Address),
		Unsettled: transportpb.Unsettled(c.Unsettled),
		Durable:   c.Durable,
		Order:     transportpb.OrderMode(c.Order),
		Rewinds:   c.Rewinds,

		Overcounts:     c.Overcounts,
		MaxDeliveries:  c.MaxDeliveries,
		FansOut:        c.FansOut,
		Exclusive:      c.Exclusive,
		ContinuesCount: c.ContinuesCount,
		OrdersKeys:     c.OrdersKeys,
		Refunds:        c.Refunds,
	}
}

// ToCapabilities converts p from protobuf. A nil p yields the zero value.
func ToCapabilities(p *transportpb.Capabilities) core.Capabilities {
	return core.Capabilities{
		Ack:       knownEnum(p.GetAck(), core.AckCumulative),
		Requeue:   knownEnum(p.GetRequeue(), core.RequeueDelayed),
		MaxDelay:  time.Duration(p.GetMaxDelay()),
		MaxHold:   time.Duration(p.GetMaxHold()),
		Extend:    p.GetExtend(),
		Reject:    knownEnum(p.GetReject(), core.RejectDeadLetters),
		Counts:    knownEnum(p.GetCounts(), core.CountNative),
		Recounts:  p.GetRecounts(),
		Address:   p.GetAddress(),
		Unsettled: knownEnum(p.GetUnsettled(), core.UnsettledOnRebalance),
		Durable:   p.GetDurable(),
		Order:     knownEnum(p.GetOrder(), core.OrderTotal),
		Rewinds:   p.GetRewinds(),

		Overcounts:     p.GetOvercounts(),
		MaxDeliveries:  p.GetMaxDeliveries(),
		FansOut:        p.GetFansOut(),
		Exclusive:      p.GetExclusive(),
		ContinuesCount: p.GetContinuesCount(),
		OrdersKeys:     p.GetOrdersKeys(),
		Refunds:        p.GetRefunds(),
	}
}

// FromProfiles converts cs to protobuf, in order.
func FromProfiles(cs []core.Capabilities) []*transportpb.Capabilities {
	if len(cs) == 0 {
		return nil
	}
	ps := make([]*transportpb.Capabilities, len(cs))
	for i, c := range cs {
		ps[i] = FromCapabilities(c)
	}
	return ps
}

// ToProfiles converts ps from protobuf, in order.
func ToProfiles(ps []*transportpb.Capabilities) []core.Capabilities {
	if len(ps) == 0 {
		return nil
	}
	cs := make([]core.Capabilities, len(ps))
	for i, p := range ps {
		cs[i] = ToCapabilities(p)
	}
	return cs
}

// FromPublishing converts p to protobuf.
func FromPublishing(p core.Publishing) *transportpb.Publishing {
	return &transportpb.Publishing{
		Confirms:    transportpb.Confirm(p.Confirms),
		Retains:     transportpb.Retention(p.Retains),
		MaxDelay:    int64(p.MaxDelay),
		Dedups:      p.Dedups,
		Headers:     transportpb.HeaderMode(p.Headers),
		MaxBytes:    p.MaxBytes,
		MaxHeaders:  clampInt32(p.MaxHeaders),
		Repeats:     p.Repeats,
		HeaderOrder: p.HeaderOrder,
		Drops:       p.Drops,
		Compresses:  p.Compresses,

		ForwardsCarry: p.ForwardsCarry,
		Chains:        p.Chains,
	}
}

// ToPublishing converts p from protobuf. A nil p yields the zero value.
func ToPublishing(p *transportpb.Publishing) core.Publishing {
	return core.Publishing{
		Confirms:    knownEnum(p.GetConfirms(), core.ConfirmStored),
		Retains:     knownEnum(p.GetRetains(), core.RetainTransport),
		MaxDelay:    time.Duration(p.GetMaxDelay()),
		Dedups:      p.GetDedups(),
		Headers:     knownEnum(p.GetHeaders(), core.HeadersEnveloped),
		MaxBytes:    p.GetMaxBytes(),
		MaxHeaders:  int(p.GetMaxHeaders()),
		Repeats:     p.GetRepeats(),
		HeaderOrder: p.GetHeaderOrder(),
		Drops:       p.GetDrops(),
		Compresses:  p.GetCompresses(),

		ForwardsCarry: p.GetForwardsCarry(),
		Chains:        p.GetChains(),
	}
}

func clampInt32(n int) int32 {
	const limit = 1<<31 - 1
	return int32(min(max(n, -limit), limit))
}

// FromFault converts f to protobuf. It returns nil for nil.
func FromFault(f *core.Fault) *transportpb.Fault {
	if f == nil {
		return nil
	}
	p := &transportpb.Fault{
		Code:       transportpb.FaultCode(f.Code),
		Message:    ValidUTF8(f.Message),
		Transient:  f.Transient,
		RetryAfter: int64(f.RetryAfter),
	}
	for _, d := range f.Diagnostics {
		p.Diagnostics = append(p.Diagnostics, &transportpb.Diagnostic{
			Path: ValidUTF8(d.Path), Message: ValidUTF8(d.Message), Fix: ValidUTF8(d.Fix),
		})
	}
	return p
}

// ToFault converts p from protobuf. It returns nil for nil.
func ToFault(p *transportpb.Fault) *core.Fault {
	if p == nil {
		return nil
	}
	f := &core.Fault{
		Code:       knownEnum(p.GetCode(), core.FaultInternal),
		Message:    p.GetMessage(),
		Transient:  p.GetTransient(),
		RetryAfter: time.Duration(p.GetRetryAfter()),
	}
	for _, d := range p.GetDiagnostics() {
		f.Diagnostics = append(f.Diagnostics, core.Diagnostic{
			Path: d.GetPath(), Message: d.GetMessage(), Fix: d.GetFix(),
		})
	}
	return f
}
