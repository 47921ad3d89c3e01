// SPDX-License-Identifier: Apache-2.0

package session

import (
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/client"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

const ownConnection = "set the connection option on one of them"

// refusals classifies SUBACK reason codes.
var refusals = map[byte]struct {
	code      core.FaultCode
	transient bool
	fix       string
}{
	packet.CodeError:                  {core.FaultUnavailable, true, "check the broker's log"},
	packet.CodeImplementation:         {core.FaultUnavailable, true, "check the broker's log"},
	packet.CodeNotAuthorized:          {core.FaultDenied, false, "allow the user or the client id to subscribe to it"},
	packet.CodeFilterInvalid:          {core.FaultInvalid, false, "use a filter that the broker accepts"},
	packet.CodeIDInUse:                {core.FaultConflict, true, "give each instance its own client_id"},
	packet.CodeQuota:                  {core.FaultExhausted, true, "raise the broker's quota, or subscribe to less"},
	packet.CodeSharedUnsupported:      {core.FaultUnsupported, false, "remove the group option, or use a broker with shared subscriptions"},
	packet.CodeIdentifiersUnsupported: {core.FaultUnsupported, false, "use a broker with subscription identifiers"},
	packet.CodeWildcardsUnsupported:   {core.FaultUnsupported, false, "subscribe to topics, or use a broker that supports wildcards"},
}

func refusal(f *Filter, code byte, reason string) *core.Fault {
	fault := &core.Fault{Code: core.FaultInternal}
	if r, ok := refusals[code]; ok {
		fault.Code, fault.Transient, fault.Diagnostics = r.code, r.transient, []core.Diagnostic{{Fix: r.fix}}
	}
	fault.Message = fmt.Sprintf("subscribe to %q: the broker refused it: %s", f.Wire(), packet.Describe(code))
	if reason != "" {
		fault.Message += fmt.Sprintf(", %.200q", reason)
	}
	return fault
}

// unsupported returns a fault if the broker lacks a feature that f needs.
func unsupported(f *Filter, s *client.Limits) *core.Fault {
	switch {
	case strings.HasPrefix(f.Wire(), "$share") && !s.Shared: // Paho detects shared subscriptions by the same prefix
		return refusal(f, packet.CodeSharedUnsupported, "")
	case topic.HasWildcard(f.Name) && !s.Wildcards:
		return refusal(f, packet.CodeWildcardsUnsupported, "")
	}
	return nil
}

func overlapFault(f, o *Filter) *core.Fault {
	return &core.Fault{
		Code: core.FaultUnsupported,
		Message: fmt.Sprintf("subscribe to %q: it overlaps with %q on the same connection, and the broker does not support subscription identifiers",
			f.Wire(), o.Wire()),
		Diagnostics: []core.Diagnostic{{Fix: ownConnection}},
	}
}
