// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/journaltype"
)

// maxProblems bounds the problem list of a service with many subscriptions.
const maxProblems = 20

// Report is the findings of one replica.
type Report struct {
	Replica  string // empty unless the journal is shared
	Findings []Finding
	Omitted  int // the number of findings that Encode had no room for
	News
}

// merged is a problem that one or more replicas have.
type merged struct {
	Finding
	replicas []string
}

// List returns the problems of the replicas, worst first. If several replicas have the same problem,
// List shows the first replica's error.
func List(reports []Report) (problems []journaltype.Problem) {
	all := merge(reports)
	slices.SortStableFunc(all, func(a, b *merged) int { return worstFirst(&a.Finding, &b.Finding) })
	rest := merged{Finding: Finding{Kind: unlisted}}
	for i, m := range all {
		fits := len(all) <= maxProblems || i < maxProblems-1
		// Alerts are raised from the list, so many problems of one kind must not hide another kind.
		firstOfKind := i == 0 || m.Kind != all[i-1].Kind
		if fits || firstOfKind || m.Kind == Moving { // always list a move, because it lasts until an operator ends it
			problems = append(problems, m.describe())
			continue
		}
		rest.Count++
		rest.Since = cmp.Or(rest.Since, m.Since)
	}
	if rest.Count > 0 {
		problems = append(problems, rest.describe())
	}
	return problems
}

func merge(reports []Report) (all []*merged) {
	byIdentity := make(map[identity]*merged)
	for _, r := range reports {
		for _, f := range r.withOmitted() {
			kind := kindOf(f.Kind)
			if kind.serviceWide && slices.ContainsFunc(reports, func(other Report) bool { return f.explainedBy(other.Findings) }) {
				continue
			}
			m := byIdentity[f.identity()]
			if m == nil {
				m = &merged{Finding: f}
				byIdentity[f.identity()], all = m, append(all, m)
			} else {
				m.add(&f)
			}
			if r.Replica != "" && !kind.serviceWide {
				m.replicas = append(m.replicas, errtext.OneLine(r.Replica, errtext.Short))
			}
		}
	}
	return all
}

func (r *Report) withOmitted() []Finding {
	if r.Omitted == 0 || len(r.Findings) == 0 {
		return r.Findings
	}
	return append(slices.Clip(r.Findings), Finding{Kind: unlisted, Cause: r.Replica, Count: r.Omitted, Since: r.Findings[0].Since})
}

// add includes another replica's finding of the same problem.
func (m *merged) add(f *Finding) {
	m.Since, m.Critical = clock.Earliest(m.Since, f.Since), m.Critical || f.Critical
	m.Messages = cmp.Or(m.Messages, f.Messages)
	m.DropsOverflow = m.DropsOverflow || f.DropsOverflow
	if kindOf(m.Kind).sums {
		m.Count, m.Total = m.Count+f.Count, m.Total+f.Total
	}
}

func (m *merged) describe() journaltype.Problem {
	kind := kindOf(m.Kind)
	t := kind.describe(&m.Finding)
	p := journaltype.Problem{
		Kind: string(m.Kind), Critical: m.critical(), Headline: t.headline, Since: m.Since, Impact: t.impact, Advice: t.advice,
		Error: errtext.Screenful(m.Error), Endpoint: m.Endpoint, Subscription: m.Subscription, Destination: m.Destination,
		Messages: m.Messages, Replicas: m.replicas,
	}
	if m.Kind == HandlersFailing {
		p.MessageID = m.Cause
	}
	if m.Kind == Paused && len(m.replicas) == 0 { // only a shared journal stores a pause
		p.Impact = sentences(p.Impact, "A restart of the service ends the pause.")
	}
	return p
}

func (f *Finding) critical() bool { return f.Critical || kindOf(f.Kind).critical }

// Severity returns the word for a problem's severity in metrics and logs.
func Severity(critical bool) string {
	if critical {
		return "critical"
	}
	return "warning"
}

// Kinds returns the kinds that this release knows.
func Kinds() (all []Kind) {
	for _, k := range kinds {
		all = append(all, k.name)
	}
	return all
}

func worstFirst(a, b *Finding) int {
	if a.critical() != b.critical() {
		if a.critical() {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(rank(a.Kind), rank(b.Kind)), a.Since.Compare(b.Since))
}

func describeUnlisted(f *Finding) text {
	t := text{
		headline: fmt.Sprintf("%s not listed", count(f.Count, "more problem is", "more problems are")),
		impact:   "They are no more severe than the listed ones.",
		advice:   "Fix the problems above first.",
	}
	if f.Cause != "" {
		t.advice = "Open the console of that replica to see them."
	}
	return t
}
