// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

// Explain describes how each handler outcome is settled under p, for each of a source's
// capability sets. It calls [BuildPlan] and [EndingOf], so it describes the plans that the
// host executes. If the retry destination is computed per message, Explain assumes that
// every such destination has the capabilities of the retry route. The policy and the
// retry route must be those that [ChooseRoute] leads to.
func Explain(p Policy, profiles []core.Capabilities, retry, dead Route, d Declared) core.Table {
	t := core.Table{
		Policy:   describePolicy(&p, &retry, &dead, &d),
		Findings: Check(p, profiles, retry, dead, d),
	}
	if d.Forward.State == RouteOpen {
		t.Forward = describeRoute(&d.Forward, "")
	}
	if d.Reply.State == RouteOpen {
		t.Reply = describeRoute(&d.Reply, "the message's reply-to address")
	}
	for i := range d.Publishes {
		t.Publishes = append(t.Publishes, describeRoute(&d.Publishes[i], ""))
	}
	if p.DeadLetter {
		t.DeadLetter = describeRoute(&dead, "no destination")
	}
	for i := range profiles {
		e := explainer{policy: &p, source: &profiles[i], retry: &retry, dead: &dead, declared: &d}
		// ChooseRoute describes the first capability set that it gets.
		route := ChooseRoute(p, append([]core.Capabilities{profiles[i]}, profiles...), d)
		guarantees := e.guarantees()
		t.Profiles = append(t.Profiles, core.Profile{
			Source:      profiles[i].String(),
			Delivery:    describeDeliveryGuarantee(&profiles[i]),
			Counts:      e.describeAttemptCounter(),
			Rows:        e.rows(),
			Name:        profileName(profiles, i),
			Overview:    e.overview(route, guarantees),
			Guarantees:  guarantees,
			Route:       route.Kind,
			RouteReason: route.Reason,
		})
		if e.usesCopies && retry.State == RouteOpen && !retry.Local {
			t.Copies = describeRoute(&retry, "a destination computed per message")
		}
	}
	return t
}

// explainer builds the Profile for one capability set.
type explainer struct {
	policy      *Policy
	source      *core.Capabilities
	retry, dead *Route
	declared    *Declared
	usesCopies  bool // some row of the table makes a retry copy, possibly only as a fallback
}

// namedOutcome is a handler outcome with its label in the table.
type namedOutcome struct {
	name        string
	outcome     core.Outcome
	lastAttempt bool   // the failure is not retried, as if the attempt limit were reached
	delayLabel  string // printed instead of Outcome.After, if set
}

// attemptClass is a range of attempts that share a plan, such as those below the
// attempt limit. One sample attempt represents the range.
type attemptClass struct {
	name     string
	attempt  Attempt
	timeUp   bool // MaxElapsed has passed
	minDelay time.Duration
}

// rows returns the table's rows, grouped by outcome. Attempt classes with the same
// steps share a row.
func (e *explainer) rows() []core.Row {
	var rows []core.Row
	for _, result := range e.outcomes() {
		var outcomeRows []core.Row
		classes := e.attemptClasses()
		for _, c := range classes {
			if !Admit(e.policy, &Case{Source: *e.source, Attempt: c.attempt}) {
				continue // skip this class: the handler does not run over the attempt limit
			}
			outcomeRows = mergeRow(outcomeRows, e.row(result, c), func(r *core.Row) *string { return &r.Attempt })
		}
		if len(outcomeRows) == 1 {
			outcomeRows[0].Attempt = "any"
		}
		if n := len(rows); n > 0 && len(outcomeRows) == 1 && isRetryAfter(&rows[n-1]) && isRetryAfter(&outcomeRows[0]) && sameRow(&rows[n-1], &outcomeRows[0]) {
			// Merge adjacent delay ranges that have the same plan.
			rows[n-1].Outcome = joinDelays(rows[n-1].Outcome, outcomeRows[0].Outcome)
			continue
		}
		rows = append(rows, outcomeRows...)
	}
	if e.skipsHandlerOverLimit() {
		over := attemptClass{name: "over cap", attempt: Attempt{Native: e.policy.MaxAttempts + 1}}
		rows = append(rows, e.row(namedOutcome{name: "delivered"}, over))
	}
	return append(rows, e.snoozeRows()...)
}

func isRetryAfter(r *core.Row) bool { return strings.HasPrefix(r.Outcome, "retry-after") }

// mergeRow appends r to rows. If an equivalent row exists, it appends r's label to that
// row's label instead.
func mergeRow(rows []core.Row, r core.Row, name func(*core.Row) *string) []core.Row {
	for i := range rows {
		if sameRow(&rows[i], &r) {
			*name(&rows[i]) += ", " + *name(&r)
			return rows
		}
	}
	return append(rows, r)
}

// sameRow reports whether two rows are equal apart from their labels.
func sameRow(r, o *core.Row) bool {
	return r.Plan == o.Plan && r.Copy == o.Copy && r.Order == o.Order && r.Ends == o.Ends &&
		slices.Equal(r.Notes, o.Notes) && slices.Equal(r.Steps, o.Steps) && slices.Equal(r.Failures, o.Failures)
}

// attemptClasses returns the classes of attempts whose plans can differ.
func (e *explainer) attemptClasses() []attemptClass {
	hasRetryRoute := e.retry.State != RouteNone
	newClass := func(name string, n uint64) attemptClass {
		c := attemptClass{name: name, attempt: Attempt{Copies: n - 1}}
		if e.source.Counts == core.CountNative {
			c.attempt = Attempt{Native: uint32(n)}
		}
		return c
	}
	uncounted := e.source.Counts == core.CountNone && !hasRetryRoute
	limit := uint64(e.policy.MaxAttempts)
	var out []attemptClass
	switch {
	case limit > 0 && uncounted:
		out = []attemptClass{{name: "unknown"}}
	case limit > 0:
		if limit > 1 {
			out = append(out, newClass("first", 1))
		}
		if limit > 2 {
			out = append(out, newClass("below cap", 2))
		}
		out = append(out, newClass("at cap", limit), newClass("over cap", limit+1))
	default:
		first, again := newClass("first", 1), newClass("again", 2)
		if uncounted {
			first, again = attemptClass{name: "unknown"}, attemptClass{name: "unknown, again"}
		}
		again.minDelay = e.declared.Floor
		out = []attemptClass{first, again}
	}
	if e.policy.Elapsed {
		late := out[len(out)-1]
		if limit > 0 {
			late = out[0]
		}
		late.name, late.timeUp = "time up", true
		out = append(out, late)
	}
	return out
}

// decide returns the case and plan for one outcome and attempt class. It also returns
// the labels to use for the plan's destinations, counts and delays when it is printed.
func (e *explainer) decide(result namedOutcome, class attemptClass) (Case, Plan, Names) {
	c := Case{
		Source: *e.source, Retry: *e.retry, Dead: *e.dead, Attempt: class.attempt,
		Outcome: result.outcome, Spent: result.lastAttempt || class.timeUp, Journal: e.declared.Journal,
	}
	if result.outcome.Kind != core.OutcomeRetry || fateOf(e.policy, &c).Action == GiveUp {
		class.minDelay = 0 // drop the minimum delay, which applies only to retries that request no delay
	}
	c.Floor = class.minDelay
	var plan Plan
	BuildPlan(e.policy, &c, &plan)
	names := Names{
		Retry: routeName(e.retry, "fn"),
		Dead:  routeName(e.dead, "dead"),
		Count: func(uint64) string { return "n" },
		Delay: func(d time.Duration) string {
			switch {
			case result.delayLabel != "" && d == result.outcome.After:
				return result.delayLabel
			case class.minDelay > 0 && d == class.minDelay:
				return "up to " + term.ShortDuration(d)
			default:
				return term.ShortDuration(d)
			}
		},
	}
	return c, plan, names
}

// row builds the row for one outcome and attempt class.
func (e *explainer) row(result namedOutcome, class attemptClass) core.Row {
	c, plan, names := e.decide(result, class)
	path := plan.successPath()
	r := core.Row{
		Outcome: result.name,
		Attempt: class.name,
		Plan:    path.Text(names),
		Order:   e.describeOrder(path),
		Notes:   plan.Notes.describe(),
		Ends:    EndingOf(path, len(path), core.PartyNobody, &c),
		Steps:   crashEffectsByStep(path, &c, names),
	}
	if e.declared.Journal && path.has(ActStore) && path.has(ActPublish) {
		r.Notes = append(r.Notes, "the copy is published from the journal in the background, so later steps do not wait for it")
	}
	if e.retry.Returns && makesCopy(path) && path.has(ActForgetLater) {
		r.Notes = append(r.Notes, "due copies are published a limited number at a time; each stays in the journal until it is handled, and is published again if it does not arrive")
	}
	if e.retry.Local && makesCopy(path) {
		r.Notes = append(r.Notes, "later attempts are delivered from the journal; they update or delete the journal entry instead of sending an ack")
	}
	r.Failures = e.failures(&plan, path, names)
	e.usesCopies = e.usesCopies || makesCopy(path)
	for i := range path {
		if to := path[i].Step.To; to != TargetNone && !c.route(to).Local {
			r.Copy = routeName(c.route(to), "fn")
		}
	}
	if result.outcome.Kind == core.OutcomeAck && result.outcome.Cause == core.CauseReturned {
		e.prependOutputs(&r, path, c, names)
	}
	return r
}

// crashEffectsByStep returns the effect of a crash after each step that changes state.
func crashEffectsByStep(path Path, c *Case, names Names) []core.RowStep {
	rowStep := func(text string, done int) core.RowStep {
		s := core.RowStep{
			Step:         text,
			Host:         EndingOf(path, done, core.PartyHost, c),
			SourcePlugin: EndingOf(path, done, core.PartySourcePlugin, c),
			SourceBroker: EndingOf(path, done, core.PartySourceBroker, c),
		}
		if slices.ContainsFunc(path, func(d Done) bool { return d.Step.To != TargetNone }) {
			s.TargetPlugin = EndingOf(path, done, core.PartyTargetPlugin, c)
			s.TargetBroker = EndingOf(path, done, core.PartyTargetBroker, c)
		}
		return s
	}
	out := []core.RowStep{rowStep("start", 0)}
	for i := range path {
		s := &path[i].Step
		if s.Do != ActLog && s.Do != ActNoRun && s.Do != ActStop {
			out = append(out, rowStep(s.Text(names), i+1))
		}
	}
	return out
}

// makesCopy reports whether the path publishes or stores a retry copy.
func makesCopy(p Path) bool {
	return slices.ContainsFunc(p, func(d Done) bool { return d.Step.To == TargetRetry })
}

func (e *explainer) retriesLocally(p Path) bool {
	return p.has(ActRedeliver) || e.retry.Local && makesCopy(p)
}

// failures describes the fallback for each step of path that can fail.
func (e *explainer) failures(plan *Plan, path Path, names Names) []core.RowFailure {
	var out []core.RowFailure
	for i := range path {
		r := ResultFailed
		switch path[i].Step.Do {
		case ActPublish, ActPublishLater:
			r = ResultTransient
		case ActAck, ActReject, ActRequeue, ActStore:
		default:
			continue
		}
		n := -1
		failedPath := plan.Path(func(Step) Result {
			n++
			if n == i {
				return r
			}
			return ResultDone
		}, nil)
		e.usesCopies = e.usesCopies || makesCopy(failedPath)
		then := failedPath[i+1:].Text(names)
		if len(failedPath) == i+1 {
			then = "no further steps"
		}
		if e.declared.Journal {
			then = describeJournalFallback(failedPath, i, then)
		}
		out = append(out, core.RowFailure{If: failedPath[i : i+1].Text(names), Then: then})
	}
	return out
}
