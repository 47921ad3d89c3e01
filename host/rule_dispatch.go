// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"time"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/guard"
)

// maxWorkers bounds Workers. A larger value is almost certainly a mistake.
const maxWorkers = 10_000

const headerPartitionKey = "partition-key"

// dispatchRules holds the rules that control concurrency and flow.
type dispatchRules struct {
	workers      int // 0 means one worker
	keyFunc      func(m *core.Message) (string, error)
	keyHeader    string     // the header that holds the ordering key
	rateLimit    rate.Limit // 0 for no rate limit
	burst        int
	sharedRate   *shared.Bucket
	circuit      *dispatch.Circuit
	reuseBuffers bool // set by ReuseBuffers
}

func (d *dispatchRules) keyed() bool { return d.keyFunc != nil || d.keyHeader != "" }

// keyRule returns the name of the rule that sets the ordering key.
func (d *dispatchRules) keyRule() string {
	if d.keyFunc != nil {
		return "ByKeyFunc"
	}
	return "ByKey"
}

// Workers handles up to n deliveries or batches concurrently. Without [ByKey] they
// start in order but may finish in any order. Workers are started on demand. The
// default is 1 and the maximum is 10,000.
func Workers(n int) Rule {
	return Rule{"Workers", caller(), func(s *ruleSet) *problem {
		s.workers = n
		if n < 1 || n > maxWorkers {
			return &problem{
				fmt.Sprintf("invalid number of workers %d", n), fmt.Sprintf("use 1 to %d, or omit the rule for one worker", maxWorkers),
			}
		}
		return nil
	}}
}

// ByKey handles messages with the same key one at a time, in arrival order, while
// other [Workers] handle other keys. The key is the last value of the partition-key
// header. Messages without a key are unordered.
//
// Also pass [KeepOrder] or [AllowReordering], to say whether newer messages of a key may overtake one
// that waits for a retry. Startup refuses a key with neither, except with [HandleReply], [RetryTo] or
// [Lossy], where they overtake it. [HandleBatch] can only use AllowReordering.
func ByKey() Rule {
	return Rule{"ByKey", caller(), func(s *ruleSet) *problem {
		s.keyFunc, s.keyHeader = nil, headerPartitionKey
		return nil
	}}
}

// ByKeyFunc is like [ByKey] but calls f for the key; "" means no key. f receives
// the undecoded message and must not retain it. It is called once per delivery,
// sequentially, so blocking in f stalls the whole subscription. A panic or
// runtime.Goexit in f is treated as a handler panic, and the handler is not called.
func ByKeyFunc(f func(m core.Message) string) Rule {
	return Rule{"ByKeyFunc", caller(), func(s *ruleSet) *problem {
		if f == nil {
			return &problem{"has no function", "pass one, or use ByKey"}
		}
		s.keyHeader = ""
		s.keyFunc = func(m *core.Message) (key string, err error) {
			if p := guard.Call(func() { key = f(*m) }); p != nil {
				return "", (*PanicError)(p)
			}
			return key, nil
		}
		return nil
	}}
}

// Circuit configures a [CircuitBreaker]. Zero fields select the defaults.
type Circuit struct {
	Share   float64       // fraction of failures that opens the circuit, in (0, 1]; default 0.5
	Of      int           // number of recent outcomes considered; default 20
	Pause   time.Duration // how long the circuit stays open; default 5 s
	Longest time.Duration // limit for Pause, which doubles after a failed probe; default max(1 min, Pause)
	Probes  int           // successful deliveries, one at a time, that close the circuit; default 1
}

// The defaults of Circuit.
const (
	defaultCircuitShare   = 0.5
	defaultCircuitOf      = 20
	defaultCircuitPause   = 5 * time.Second
	defaultCircuitLongest = time.Minute
	defaultCircuitProbes  = 1
)

// CircuitBreaker pauses a subscription while too many deliveries fail, so that an
// outage does not use up every message's attempts. Messages already received wait
// unsettled. A retry with one attempt left is a probe only if no other message is ready,
// unless it must keep its turn because of key order or a broker's fixed ack timeout.
//
// Some sources drop new messages while the circuit is open. See
// [SubscriptionHealth.DropsOverflow].
//
// Anything that leads to a retry counts as a failure: an error, a panic, an
// unconfirmed publish or a postponed message. Drops, dead letters, [NeverRetry] and
// undecodable messages do not count.
func CircuitBreaker(c Circuit) Rule {
	return Rule{"CircuitBreaker", caller(), func(s *ruleSet) *problem {
		if c.Share == 0 {
			c.Share = defaultCircuitShare
		}
		if c.Of == 0 {
			c.Of = defaultCircuitOf
		}
		if c.Pause == 0 {
			c.Pause = defaultCircuitPause
		}
		if c.Longest == 0 {
			c.Longest = max(defaultCircuitLongest, c.Pause)
		}
		if c.Probes == 0 {
			c.Probes = defaultCircuitProbes
		}
		s.circuit = &dispatch.Circuit{Share: c.Share, Of: c.Of, Pause: c.Pause, Longest: c.Longest, Probes: c.Probes}
		return joinProblems(
			require(c.Share > 0 && c.Share <= 1, fmt.Sprintf("Share %v is out of range", c.Share), "use a Share above 0 and at most 1"),
			require(c.Of > 0 && c.Of <= maxCircuitOutcomes, fmt.Sprintf("Of %d is out of range", c.Of), fmt.Sprintf("use 1 to %d for Of", maxCircuitOutcomes)),
			require(c.Pause > 0, fmt.Sprintf("Pause %v is negative", c.Pause), "use a Pause above 0"),
			require(c.Pause < 0 || c.Longest >= c.Pause, fmt.Sprintf("Longest %v is below Pause %v", c.Longest, c.Pause), "set Longest to at least Pause"),
			require(c.Pause >= 0 || c.Longest >= 0, fmt.Sprintf("Longest %v is negative", c.Longest), "use a Longest above 0"),
			require(c.Probes > 0, fmt.Sprintf("Probes %d is negative", c.Probes), "use 1 or more for Probes"),
		)
	}}
}

// maxCircuitOutcomes is the maximum of Circuit.Of, which bounds a circuit breaker's memory.
const maxCircuitOutcomes = 10_000

func (s *servedSubscription) unusedKeyFindings() []Finding {
	rules := s.rules()
	if !rules.keyed() || rules.workers > 1 || rules.keepOrder {
		return nil
	}
	f := s.newFinding()
	f.Option, f.Warning = rules.keyRule(), true
	f.Message = "has no effect: one worker handles all deliveries in order"
	f.Fix = "add Workers, or remove this rule"
	f.Places = locationStrings(s.locationOf(f.Option))
	return []Finding{f}
}
