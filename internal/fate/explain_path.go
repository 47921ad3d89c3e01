// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/text/term"
)

// Path is a sequence of executed steps and their results.
type Path []Done

// Path simulates the plan. It calls the result function to get the result of each step,
// appends the executed steps to dst, and returns the result.
func (p *Plan) Path(result func(Step) Result, dst Path) Path {
	c := p.Start()
	r := ResultDone
	for {
		s, ok := c.Next(r)
		if !ok {
			return dst
		}
		r = result(s)
		dst = append(dst, Done{Step: s, Result: r})
	}
}

// String returns the steps that run if none fails, formatted by [Path.String].
func (p *Plan) String() string {
	return p.successPath().String()
}

// successPath returns the steps that run if none fails.
func (p *Plan) successPath() Path {
	return p.Path(func(Step) Result { return ResultDone }, nil)
}

func (p Path) has(a Act) bool {
	return slices.ContainsFunc(p, func(d Done) bool { return d.Step.Do == a })
}

// Names customizes how a path is printed. Zero fields select the defaults.
type Names struct {
	Retry string // the destination of copies
	Dead  string // the dead-letter destination
	Delay func(time.Duration) string
	Count func(uint64) string
}

// String formats the path like [Path.Text], with the destinations named "retry" and
// "dead".
func (p Path) String() string { return p.Text(Names{}) }

// Text formats the path in step notation, such as "PUBLISH(own,1); ACK=FAILED;
// WARN(L-DBL)". An empty path is "NONE". The notation is described in
// docs/reference/explain.md.
func (p Path) Text(n Names) string {
	if len(p) == 0 {
		return "NONE"
	}
	b := make([]byte, 0, 24*len(p))
	for i := range p {
		if i > 0 {
			b = append(b, "; "...)
		}
		b = n.appendStep(b, &p[i].Step)
		b = append(b, resultSuffix(p[i].Result)...)
	}
	return string(b)
}

// Text formats the step like [Path.Text].
func (s Step) Text(n Names) string { return string(n.appendStep(nil, &s)) }

func (n *Names) appendStep(b []byte, s *Step) []byte {
	switch s.Do {
	case ActRequeue:
		b = append(b, "REQUEUE"...)
		if s.Delay > 0 {
			b = append(append(append(b, '('), n.formatDelay(s)...), ')')
		}
	case ActHold:
		b = append(append(append(b, "HOLD("...), n.formatDelay(s)...), ')')
	case ActRedeliver:
		b = append(append(append(b, "REDELIVER("...), n.formatDelay(s)...), ')')
	case ActPublish:
		b = n.appendCopy(append(b, "PUBLISH("...), s)
		if s.Delay > 0 {
			b = append(append(b, ",after "...), n.formatDelay(s)...)
		}
		b = append(b, ')')
	case ActPublishLater:
		b = append(append(append(b, "PUBLISH+"...), n.formatDelay(s)...), '(')
		b = append(n.appendCopy(b, s), ')')
	case ActStore:
		b = append(n.appendCopy(append(b, "STORE("...), s), ',')
		b = append(append(b, n.formatDelay(s)...), ')')
	case ActPark:
		b = append(n.appendCopy(append(b, "PARK("...), s), ')')
	case ActLog:
		b = append(append(b, strings.ToUpper(s.Level.String())...), '(')
		b = append(append(b, s.Code.String()...), ')')
	case ActForget, ActForgetLater:
		b = append(b, "FORGET"...)
	case ActStop:
		b = append(b, "STOP(the failure)"...)
	default:
		b = append(b, strings.ToUpper(strings.ReplaceAll(s.Do.String(), "-", ""))...)
	}
	return b
}

func (n *Names) appendCopy(b []byte, s *Step) []byte {
	name := n.Retry
	if s.To == TargetDead {
		name = n.Dead
	}
	if name == "" {
		name = s.To.String()
	}
	b = append(append(b, name...), ',')
	if n.Count != nil {
		return append(b, n.Count(s.Count)...)
	}
	return strconv.AppendUint(b, s.Count, 10)
}

func (n *Names) formatDelay(s *Step) string {
	switch {
	case s.Max:
		return "max"
	case n.Delay != nil:
		return n.Delay(s.Delay)
	default:
		return term.ShortDuration(s.Delay)
	}
}

func resultSuffix(r Result) string {
	switch r {
	case ResultDone:
		return ""
	case ResultStaleReturns, ResultStaleGone:
		return "=STALE"
	default:
		return "=" + strings.ToUpper(r.String())
	}
}
