// SPDX-License-Identifier: Apache-2.0

package outcometable

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// Delay is the retry delay that rows write as "d", as in "retry_after d".
const Delay = 7 * time.Second

// Trial is one test case derived from a row: the planner's inputs and the expected
// plan.
type Trial struct {
	Name    string // the label, source, declaration, outcome and attempt, joined into one string
	Policy  fate.Policy
	Case    fate.Case
	Names   fate.Names   // the row's names for the destinations
	Headers core.Headers // the received retry count header, if the row gives one
	Want    string       // the expected plan's steps, without those in hostSteps
}

// alternative is one of the results that a row's "expected" cell lists, such as
// "label: STEP; STEP".
type alternative struct {
	label string
	steps []string
}

var (
	wireDetailRE = regexp.MustCompile(` \[[^\]]*\]`)
	labelRE      = regexp.MustCompile(`^([^:(]*): `)
	// hostSteps are actions of the host that are not part of a plan.
	hostSteps = map[string]bool{
		"INFO(L-DECL)": true, "ERROR(L-LEN)": true, "ERROR(L-STREAM)": true,
		"STOP(EndpointError)": true, "STOP(AbandonedError)": true,
	}
)

// alternatives splits the expected cell at " / ". It omits the steps in hostSteps, and
// all steps after one marked =CUT (interrupted).
func (r Row) alternatives() []alternative {
	var out []alternative
	for _, text := range strings.Split(r.Expected, " / ") {
		var p alternative
		text = wireDetailRE.ReplaceAllString(text, "")
		if m := labelRE.FindStringSubmatch(text); m != nil {
			p.label = m[1]
			text = text[len(m[0]):]
		}
		for _, s := range splitSteps(text) {
			if hostSteps[s] {
				continue
			}
			p.steps = append(p.steps, s)
			if strings.HasSuffix(s, "=CUT") {
				break
			}
		}
		out = append(out, p)
	}
	return out
}

// splitSteps splits text at semicolons outside parentheses.
func splitSteps(text string) []string {
	var out []string
	depth, from := 0, 0
	for i := range len(text) {
		switch text[i] {
		case '(':
			depth++
		case ')':
			depth--
		case ';':
			if depth == 0 {
				out = append(out, strings.TrimSpace(text[from:i]))
				from = i + 1
			}
		}
	}
	return append(out, strings.TrimSpace(text[from:]))
}

// Results returns the result of each expected step, parsed from a suffix such as
// =FAILED.
func (t *Trial) Results() []fate.Result {
	words := map[string]fate.Result{
		"": fate.ResultDone, "FAILED": fate.ResultFailed, "TRANSIENT": fate.ResultTransient,
		"REFUSED": fate.ResultRefused, "UNKNOWN": fate.ResultUnknown, "CUT": fate.ResultCut,
		"STALE": fate.ResultStaleGone,
	}
	if strings.HasPrefix(t.Name, "returns") {
		words["STALE"] = fate.ResultStaleReturns
	}
	var out []fate.Result
	for _, s := range strings.Split(t.Want, "; ") {
		_, word, _ := strings.Cut(s, "=")
		out = append(out, words[word])
	}
	return out
}

// Trials returns a trial for each combination of the row's sources, declarations,
// outcomes and attempts.
func (r Row) Trials() ([]Trial, error) {
	var out []Trial
	batch := ""
	for _, p := range r.alternatives() {
		if p.label == "all" {
			// These steps apply to the whole batch, not to each element's plan.
			batch = strings.Join(p.steps, "; ")
			continue
		}
		if p.label == "crash" {
			continue // the host died during the handler, so there is no plan
		}
		if len(p.steps) == 1 && strings.HasPrefix(p.steps[0], "REFUSE(") {
			continue // the host refuses to start, so there is no plan
		}
		sources, err := r.sources(p.label)
		if err != nil {
			return nil, err
		}
		decls, err := r.declarations(p.label)
		if err != nil {
			return nil, err
		}
		outcomes, err := r.outcomes(p.label)
		if err != nil {
			return nil, err
		}
		attempts, err := r.attempts(p.label)
		if err != nil {
			return nil, err
		}
		for _, s := range sources {
			for _, d := range decls {
				for _, o := range outcomes {
					for _, a := range attempts {
						if batch != "" {
							o.outcome.Cause = core.CauseReturned
						}
						out = append(out, newTrial(p, s, d, o, a))
					}
				}
			}
		}
	}
	return out, nil
}

func newTrial(p alternative, s source, d declaration, o rowOutcome, a attempt) Trial {
	c := s.planCase
	t := Trial{Policy: d.policy, Headers: d.headers, Names: fate.Names{Retry: s.address, Dead: d.deadLetter}}
	if d.retryTo != "" {
		c.Retry.State = fate.RouteOpen
		t.Names.Retry = d.retryTo
	} else if c.Source.Address != "" {
		c.Retry.State = fate.RouteOpen
	} else {
		c.Retry = fate.Route{}
	}
	if d.refused {
		c.Retry.State = fate.RouteRefused
	}
	c.Dead = fate.Route{}
	if d.policy.DeadLetter {
		c.Dead = fate.Route{State: fate.RouteOpen, Caps: DefaultPublishing()}
	}
	c.Outcome = o.outcome
	if d.backoff > 0 && c.Outcome.Kind == core.OutcomeRetry {
		c.Outcome.Kind, c.Outcome.After = core.OutcomeRetryAfter, d.backoff
	}
	copies, _ := d.headers.Count()
	switch {
	case c.Source.Counts == core.CountNative:
		c.Attempt = fate.Attempt{Native: uint32(a.number), Copies: copies}
	case len(d.headers) > 0:
		c.Attempt.Copies = copies
	case a.number > 0:
		c.Attempt.Copies = a.number - 1
	}
	c.Floor = a.minDelay
	t.Case = c
	t.Want = strings.Join(p.steps, "; ")
	if t.Want == "" {
		t.Want = "NONE"
	}
	for old, with := range map[string]time.Duration{"+d(": Delay, "(d)": Delay, "(f)": a.minDelay} {
		t.Want = strings.ReplaceAll(t.Want, old, strings.NewReplacer("d", formatDelay(with), "f", formatDelay(with)).Replace(old))
	}
	t.Name = strings.Join([]string{p.label, s.name, d.name, o.name, a.name}, ",")
	return t
}

func formatDelay(d time.Duration) string {
	s := fate.Step{Do: fate.ActHold, Delay: d}.Text(fate.Names{})
	return strings.TrimSuffix(strings.TrimPrefix(s, "HOLD("), ")")
}

// declaration is a parsed declaration cell, which gives the subscription's policy.
type declaration struct {
	name       string
	policy     fate.Policy
	retryTo    string // the RetryTo destination, or "fn" if a function computes it
	deadLetter string
	backoff    time.Duration
	refused    bool // the computed destination is refused
	headers    core.Headers
}

// twoRegistrationsRE extracts the relevant declaration from a cell that describes two
// registrations.
var twoRegistrationsRE = regexp.MustCompile(`^(a|a/b): (.*?); q: -$`)

func (r Row) declarations(label string) ([]declaration, error) {
	cell := r.Declaration
	if m := twoRegistrationsRE.FindStringSubmatch(cell); m != nil {
		cell = m[2]
	}
	main, conditions, _ := strings.Cut(cell, "; ")
	if main == "any" {
		n := 3
		if label == "retry" && conditions == "for retry -" {
			n = 1
		}
		return []declaration{
			{name: "-"},
			{name: "cap 5", policy: fate.Policy{MaxAttempts: 5}},
			{name: "cap 5, dl q", policy: fate.Policy{MaxAttempts: 5, DeadLetter: true}, deadLetter: "q"},
		}[:n], nil
	}
	d := declaration{name: main}
	for _, w := range strings.Split(main, ", ") {
		key, value, _ := strings.Cut(w, " ")
		value, _, _ = strings.Cut(value, " (")
		value, _, _ = strings.Cut(value, " on `")
		switch {
		case w == "-":
		case key == "cap":
			n, err := strconv.ParseUint(value, 10, 32)
			if err != nil {
				return nil, fmt.Errorf("declaration %q: %w", cell, err)
			}
			d.policy.MaxAttempts = uint32(n)
		case w == "dl q on a ZeroMQ queue":
			d.policy.DeadLetter, d.deadLetter = true, "q@other"
		case key == "dl":
			d.policy.DeadLetter, d.deadLetter = true, value
		case key == "to":
			d.policy.RetryTo, d.retryTo = true, value
		case key == "fn":
			d.policy.RetryTo, d.retryTo = true, "fn"
			d.refused = strings.HasPrefix(value, "gives ")
		case w == "wildcard or control-character topic": // a fragment of the cell "fn gives an empty, ...", which was split at its comma
		case key == "backoff":
			b, err := time.ParseDuration(value)
			if err != nil {
				return nil, err
			}
			d.policy.Backoff, d.backoff = true, b
		case key == "or" && strings.HasPrefix(label, "to "): // a fragment of the cell "no `to`, no `fn`, or to b"
		default:
			return nil, fmt.Errorf("declaration %q: unknown word %q", cell, w)
		}
	}
	for _, c := range strings.Split(conditions, ", ") {
		switch {
		case strings.HasPrefix(c, "header with a blank before "):
			d.setCountHeader(" " + strings.TrimPrefix(c, "header with a blank before "))
		case c == "header 2 from the peer":
			d.setCountHeader("2")
		case strings.HasPrefix(c, "header "):
			d.setCountHeader(strings.TrimPrefix(c, "header "))
		case strings.HasPrefix(c, "or to "):
			d.policy.RetryTo, d.retryTo = true, strings.TrimPrefix(c, "or to ")
		}
	}
	out := []declaration{d}
	switch {
	case strings.HasSuffix(conditions, "or byte FF"):
		out = append(out, d.withCountHeader("\xff"))
	case strings.HasSuffix(conditions, "or 01"):
		out = append(out, d.withCountHeader("01"))
	}
	return out, nil
}

func (d *declaration) setCountHeader(v string) {
	d.headers = core.Headers{{Name: "X-Ruststream-Retry-Count", Value: []byte(v)}}
}

func (d declaration) withCountHeader(v string) declaration {
	d.name += " " + strconv.Quote(v)
	d.setCountHeader(v)
	return d
}

// attempt is a parsed entry of a row's attempt cell.
type attempt struct {
	name     string
	number   uint64
	minDelay time.Duration
}

func (r Row) attempts(label string) ([]attempt, error) {
	if k, ok := strings.CutPrefix(label, "k from "); ok {
		from, err := strconv.Atoi(k)
		if err != nil {
			return nil, err
		}
		return redeliveries(r, from), nil
	}
	switch label {
	case "no identity":
		return []attempt{{name: label, number: 1, minDelay: fate.Floor(2)}}, nil
	case "again":
		return redeliveries(r, 2), nil
	}
	if n, err := strconv.ParseUint(label, 10, 64); err == nil {
		return []attempt{{name: label, number: n}}, nil
	}
	cell := strings.TrimPrefix(r.Attempt, "count ")
	switch cell {
	case "any":
		return []attempt{{name: "1", number: 1}, {name: "2", number: 2}, {name: "5", number: 5}}, nil
	case "max":
		return []attempt{{name: cell}}, nil // the count comes from the header
	}
	n, err := strconv.ParseUint(cell, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("attempt %q, label %q: %w", r.Attempt, label, err)
	}
	return []attempt{{name: cell, number: n}}, nil
}

// redeliveries returns one attempt for each delivery from the k-th to the ninth. The
// minimum retry delay stops growing by the ninth.
func redeliveries(r Row, k int) []attempt {
	var out []attempt
	for ; k <= 9; k++ {
		a := attempt{name: fmt.Sprint("return ", k), number: uint64(k), minDelay: fate.Floor(uint32(k))}
		if r.Table == "2.1" || r.Attempt == "0" {
			a.number = 1 // the source does not count redeliveries
		}
		out = append(out, a)
	}
	return out
}
