// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// Verdict records how the host settled one delivery.
type Verdict struct {
	ID      uint64 // the ID returned by Deliver; a retry copy has a new ID
	Kind    core.VerdictKind
	Delay   time.Duration // the delay of a requeue
	Attempt int           // how often the message has been delivered, including this delivery
	Reason  string        // the reason for a reject
	Failed  bool          // true if the broker did not apply the verdict
	At      time.Time
	Message Message
}

// String returns the ID and verdict, such as "2 requeue after 5s". It includes the
// attempt number after the first attempt.
func (v Verdict) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d %s", v.ID, verdictName(v.Kind))
	if v.Delay > 0 {
		fmt.Fprintf(&b, " after %v", v.Delay)
	}
	if v.Attempt > 1 {
		fmt.Fprintf(&b, ", attempt %d", v.Attempt)
	}
	if v.Failed {
		b.WriteString(", failed")
	}
	return b.String()
}

func verdictName(k core.VerdictKind) string {
	switch k {
	case core.VerdictAck:
		return "ack"
	case core.VerdictRequeue:
		return "requeue"
	case core.VerdictReject:
		return "reject"
	case core.VerdictRelease:
		return "release"
	default:
		return fmt.Sprintf("verdict %d", k)
	}
}

// Verdicts returns a subscription's verdicts so far, in order, excluding lease
// extensions. A release means the host left the delivery unsettled, so redelivery
// depends on the source's capabilities.
func (b *Broker) Verdicts(subscription string) []Verdict {
	return verdicts(b.queues.Verdicts(subscription))
}

func verdicts(in []memory.Verdict) []Verdict {
	vs := make([]Verdict, len(in))
	for i, v := range in {
		m := fromMemory(v.Message)
		vs[i] = Verdict{
			ID: m.ID, Kind: v.Kind, Delay: v.Delay, Attempt: int(v.Attempt), Reason: v.Reason,
			Failed: v.Status != memory.SettleDone, At: v.At, Message: m,
		}
	}
	return vs
}
