// SPDX-License-Identifier: Apache-2.0

package outcometable

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// DefaultPublishing returns the capabilities that a destination has unless a row
// overrides them.
func DefaultPublishing() core.Publishing {
	return core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeBytes, Repeats: true}
}

// Kinds returns the capabilities of each kind of source, by the letter that the
// transport-neutral rows (table 2.1) use for it.
func Kinds() map[string]core.Capabilities {
	return map[string]core.Capabilities{
		"A": {Ack: core.AckSingle, Requeue: core.RequeueNow, Reject: core.RejectDrops, Address: "own", Unsettled: core.UnsettledOnDisconnect},
		"B": {Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative, Unsettled: core.UnsettledOnDisconnect},
		"C": {Ack: core.AckSingle, Requeue: core.RequeueNow, Reject: core.RejectDrops, Counts: core.CountNative, Address: "own", Unsettled: core.UnsettledOnDisconnect},
		"D": {Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops, Address: "own", Unsettled: core.UnsettledOnDisconnect},
		"K": {Ack: core.AckCumulative, Unsettled: core.UnsettledOnDisconnect},
		"M": {Ack: core.AckSingle, Address: "own", Unsettled: core.UnsettledOnResume},
		"T": {Ack: core.AckSingle, Address: "own", Unsettled: core.UnsettledOnTimeout, MaxHold: 30 * time.Second},
		"U": {Address: "own"},
	}
}

// source is a parsed entry of a row's source cell.
type source struct {
	name     string
	address  string // the row's name for the source's own address
	planCase fate.Case
}

func (r Row) sources(label string) ([]source, error) {
	switch r.Table {
	case "2.1":
		return r.kindSources(label)
	case "2.2":
		return r.acklessSources(strings.Contains(r.Source, "bound"))
	case "2.3":
		return r.acklessSources(true)
	case "2.4":
		return r.acklessSources(strings.Contains(r.Source, "loopback"))
	case "2.5":
		return r.mqttSources(label)
	case "2.6":
		return r.pulsarSources()
	default:
		return nil, fmt.Errorf("unknown table %q", r.Table)
	}
}

// kindSources parses the source cell of a transport-neutral row: the letters of one or
// more [Kinds], then conditions.
func (r Row) kindSources(label string) ([]source, error) {
	words := strings.Split(r.Source, ", ")
	names := []string{words[0]}
	if words[0] == "any" {
		names = []string{"A", "B", "C", "D", "K", "M", "T", "U"}
	}
	var out []source
	rest := words[1:]
	for len(rest) > 0 && (strings.HasPrefix(rest[0], "or ") || Kinds()[rest[0]].Ack != 0 || rest[0] == "U") {
		names = append(names, strings.TrimPrefix(rest[0], "or "))
		rest = rest[1:]
	}
	for _, n := range names {
		caps, ok := Kinds()[n]
		if !ok {
			return nil, fmt.Errorf("unknown kind %q", n)
		}
		s := source{name: n, address: "own", planCase: fate.Case{Source: caps, Retry: fate.Route{State: fate.RouteOpen, Caps: DefaultPublishing()}}}
		for _, w := range rest {
			if err := s.applyCondition(w, label); err != nil {
				return nil, err
			}
		}
		if err := s.planCase.Source.Valid(); err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}

func (s *source) applyCondition(w, label string) error {
	key, value, _ := strings.Cut(w, " ")
	switch {
	case w == "no address":
		s.planCase.Source.Address = ""
	case w == "counts natively":
		s.planCase.Source.Counts = core.CountNative
	case w == "reject dead-letters":
		s.planCase.Source.Reject = core.RejectDeadLetters
	case w == "Unsettled lost":
		s.planCase.Source.Unsettled = core.UnsettledLost
	case key == "MaxDelay" || key == "MaxHold":
		d, err := time.ParseDuration(value)
		if err != nil {
			return err
		}
		if key == "MaxDelay" {
			s.planCase.Source.MaxDelay = d
		} else {
			s.planCase.Source.MaxHold = d
		}
	case w == "journal":
		s.planCase.Journal = true
	case w == "bound of waiting copies reached":
		s.planCase.Full = true
	case w == "own delays by itself":
		s.planCase.Retry.Caps.MaxDelay = time.Hour
	case w == "own read by this process alone":
		s.planCase.Retry.Caps.Retains = core.RetainProcess
	case w == "its plugin dies while the handler runs":
		s.planCase.Void = map[string]fate.Void{"returns": fate.VoidReturns, "does not return": fate.VoidGone}[label]
		if s.planCase.Void == fate.VoidLive {
			return fmt.Errorf("label %q says nothing of the delivery", label)
		}
	case strings.HasPrefix(w, "batch of "), strings.HasSuffix(w, " undecodable"):
		// Nothing to apply: the outcome cell and the label describe each element of the
		// batch.
	case stepConditions[w]:
		// Nothing to apply; see stepConditions.
	default:
		return fmt.Errorf("unknown condition %q", w)
	}
	return nil
}

// stepConditions lists the conditions that only give the result of a step. They need no
// parsing, because the row's "expected" cell repeats them as suffixes such as =FAILED.
var stepConditions = map[string]bool{
	"publish fails beyond the bound":           true,
	"publish refused for good":                 true,
	"receipt unknown":                          true,
	"publish fails and heals within the bound": true,
	"the ack fails":                            true,
	"the store fails":                          true,
	"publish and park fail":                    true,
	"the ack is stale after the copy":          true,
}

// acklessSources returns the source for a ZeroMQ, file or pipe row. These transports
// have no acks, which is kind U in [Kinds].
func (r Row) acklessSources(hasAddress bool) ([]source, error) {
	s := source{name: "U", address: "own", planCase: fate.Case{Source: Kinds()["U"], Retry: fate.Route{State: fate.RouteOpen, Caps: DefaultPublishing()}}}
	if !hasAddress {
		s.planCase.Source.Address = ""
	}
	if strings.Contains(r.Source, "fan-out bound `events`") {
		s.address = "events"
	}
	if r.Table == "2.2" && strings.Contains(r.Source, "delayed copy pending") {
		s.planCase.Retry.Caps.Retains = core.RetainProcess
	}
	return []source{s}, nil
}

var (
	sharedTopicRE = regexp.MustCompile("topic `\\$share/\\w+/(\\w+)`")
	plainTopicRE  = regexp.MustCompile("topic `([a-z/]+)`")
)

// mqttSources parses the source cell of an MQTT row.
func (r Row) mqttSources(label string) ([]source, error) {
	if strings.Contains(r.Source, "any QoS") {
		one, zero := r, r
		one.Source, zero.Source = "topic QoS1", "topic QoS0"
		a, err := one.mqttSources(label)
		if err != nil {
			return nil, err
		}
		b, err := zero.mqttSources(label)
		return append(a, b...), err
	}
	s := source{name: "M", address: "own", planCase: fate.Case{Source: Kinds()["M"], Retry: fate.Route{State: fate.RouteOpen, Caps: DefaultPublishing()}}}
	s.planCase.Source.Unsettled = core.UnsettledLost
	if strings.Contains(r.Source, "session kept") {
		s.planCase.Source.Unsettled = core.UnsettledOnResume
	}
	if strings.Contains(r.Source, "QoS0") {
		s.name, s.planCase.Source = "U", Kinds()["U"]
	}
	if strings.Contains(r.Source, "filter `") && !strings.HasPrefix(r.Source, "topic `") {
		s.planCase.Source.Address = ""
	}
	if m := sharedTopicRE.FindStringSubmatch(r.Source); m != nil {
		s.address = m[1]
	} else if m := plainTopicRE.FindStringSubmatch(r.Source); m != nil {
		s.address = m[1]
	}
	switch label {
	case "session kept", "session resumes":
		s.planCase.Void = fate.VoidReturns
	case "new session":
		s.planCase.Void = fate.VoidGone
	case "else":
		s.planCase.Void = fate.VoidGone
	}
	return []source{s}, nil
}

var ackTimeoutRE = regexp.MustCompile(`ack_timeout (\d+s)`)

// pulsarSources parses the source cell of a Pulsar row.
func (r Row) pulsarSources() ([]source, error) {
	caps := Kinds()["B"]
	if m := ackTimeoutRE.FindStringSubmatch(r.Source); m != nil {
		d, err := time.ParseDuration(m[1])
		if err != nil {
			return nil, err
		}
		caps.MaxDelay, caps.MaxHold, caps.Unsettled = d, d, core.UnsettledOnTimeout
	}
	shared := source{name: "Shared", planCase: fate.Case{Source: caps}}
	caps.Counts = core.CountNone
	exclusive := source{name: "Exclusive", planCase: fate.Case{Source: caps}}
	switch {
	case strings.Contains(r.Source, "any type"):
		return []source{shared, exclusive}, nil
	case strings.Contains(r.Source, "Exclusive"):
		return []source{exclusive}, nil
	default: // Shared, KeyShared, or a bare topic name, which is Shared
		return []source{shared}, nil
	}
}

// rowOutcome is a parsed entry of a row's outcome cell.
type rowOutcome struct {
	name    string
	outcome core.Outcome
}

var repeatCountRE = regexp.MustCompile(` ×\w+$`)

func (r Row) outcomes(label string) ([]rowOutcome, error) {
	cell := repeatCountRE.ReplaceAllString(r.Outcome, "")
	cell, _, _ = strings.Cut(cell, ", then ")
	if strings.HasPrefix(cell, "none") {
		return parseOutcome("none")
	}
	cell, _, _ = strings.Cut(cell, " ×")
	cell = strings.TrimSuffix(cell, " for all")
	for _, s := range []string{" on a/b", " on a", ", first time", ", again", " 1000 times within a second", " each"} {
		cell = strings.TrimSuffix(cell, s)
	}
	if i := strings.IndexByte(cell, '['); i >= 0 {
		return r.elementOutcome(strings.Split(strings.Trim(cell[i:], "[]"), ", "), label)
	}
	if strings.HasPrefix(label, "e") && label != "each" && label != "else" && strings.Contains(r.Source, label+" undecodable") {
		return parseOutcome("undecodable, default")
	}
	switch cell {
	case "ack or drop":
		return parseOutcomes("ack", "drop")
	case "ack, drop or retry", "retry or none":
		return parseOutcomes(strings.Split(label, ", ")...)
	case "retry or retry_after":
		return parseOutcomes("retry", "retry_after d")
	case "panic: default, or OnPanic FailFast":
		return parseOutcome(map[string]string{"default": "panic, default", "FailFast": "panic, OnPanic FailFast"}[label])
	case "X ack, Y ack":
		return parseOutcome("ack")
	case "X ack, Y none":
		return parseOutcome(map[string]string{"X": "ack", "Y": "none"}[label])
	case "start, or retry":
		return parseOutcome("retry")
	case "no run":
		return parseOutcome("undecodable, default")
	case "SIGTERM", "SIGTERM, or end of stdin", "SIGTERM, kill -9, or its plugin ends":
		return parseOutcome("retry_after d") // these rows test a shutdown or crash while a delayed retry is pending
	}
	if before, ok := strings.CutSuffix(cell, " or more"); ok {
		return parseOutcome(before)
	}
	return parseOutcome(cell)
}

// elementOutcome returns the outcome of one batch element, selected by a label such as
// "e2" for the second. If the list has no outcome for that element, the element is retried.
func (r Row) elementOutcome(list []string, label string) ([]rowOutcome, error) {
	var n int
	if _, err := fmt.Sscanf(label, "e%d", &n); err != nil {
		return nil, fmt.Errorf("label %q of a batch: %w", label, err)
	}
	if n > len(list) {
		return parseOutcome("retry")
	}
	return parseOutcome(list[n-1])
}

func parseOutcomes(cells ...string) ([]rowOutcome, error) {
	var out []rowOutcome
	for _, c := range cells {
		o, err := parseOutcome(c)
		if err != nil {
			return nil, err
		}
		out = append(out, o...)
	}
	return out, nil
}

func parseOutcome(cell string) ([]rowOutcome, error) {
	o := rowOutcome{name: cell}
	cause, rule, _ := strings.Cut(cell, ", ")
	switch {
	case cause == "undecodable":
		o.outcome.Cause = core.CauseUndecodable
		if rule == "default" {
			rule = "drop"
		}
		rule = strings.TrimPrefix(rule, "OnUndecodable ")
	case cause == "panic":
		o.outcome.Cause = core.CausePanic
		if rule == "default" {
			rule = "retry"
		}
		rule = strings.TrimPrefix(rule, "OnPanic ")
	case strings.HasPrefix(cell, "returns a plain error"):
		o.outcome.Cause, rule = core.CauseError, "retry"
	case cell == "reply publish fails":
		o.outcome.Cause, rule = core.CauseReplyFailed, "retry"
	default:
		rule = cell
	}
	word, after, _ := strings.Cut(rule, " ")
	switch {
	case rule == "dead letter":
		o.outcome.Kind = core.OutcomeDeadLetter
	case word == "ack" || word == "skip":
		o.outcome.Kind = core.OutcomeAck
	case word == "drop":
		o.outcome.Kind = core.OutcomeDrop
	case word == "retry":
		o.outcome.Kind = core.OutcomeRetry
	case word == "retry_after":
		o.outcome.Kind, o.outcome.After = core.OutcomeRetryAfter, Delay
		if after != "" && after != "d" {
			d, err := time.ParseDuration(after)
			if err != nil {
				return nil, err
			}
			o.outcome.After = d
		}
	case word == "FailFast":
		o.outcome.Kind = core.OutcomeFailFast
	case word == "none" || word == "delivered":
		o.outcome.Kind = core.OutcomeLeave
	default:
		return nil, fmt.Errorf("unknown outcome %q", cell)
	}
	return []rowOutcome{o}, nil
}
