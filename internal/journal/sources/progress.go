// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// The states of a Drain.
const (
	Drained  = "drained"
	Draining = "draining"
	Unknown  = "unknown" // the broker has reported no complete count
)

// Progress is the state of a move. It is part of the JSON output.
type Progress struct {
	Endpoint      string         `json:"endpoint"`
	Since         time.Time      `json:"since"`
	Drained       bool           `json:"drained"`
	Subscriptions []Drain        `json:"subscriptions"`
	Stored        int            `json:"stored"`
	Limit         int            `json:"max_messages"`
	OldReplicas   []string       `json:"old_replicas"`
	NewReplicas   []string       `json:"new_replicas"`
	Direct        map[string]int `json:"direct_publishes,omitempty"`
	Check         Check          `json:"stored_publishes,omitzero"`
	// Blockers says why the move cannot finish, in the order in which to deal with them.
	Blockers []string `json:"blockers"`
	// Warnings lists the risks that the operator should review before finishing.
	Warnings []string `json:"warnings,omitempty"`

	Deployed bool `json:"-"` // nothing blocks the move, except possibly the check of stored publishes
	Checked  bool `json:"-"` // the stored publishes have been checked since the latest request
}

// Drain is the state of one subscription.
type Drain struct {
	Name     string `json:"name"`
	From     string `json:"from"`
	To       string `json:"to,omitempty"`
	State    string `json:"state"`
	Count    Count  `json:"count,omitzero"`
	NewCount Count  `json:"new_count,omitzero"` // the message count of the new source
}

// AllProgress returns the state of each move, by endpoint.
func (s *State) AllProgress() (all []*Progress) {
	for _, endpoint := range slices.Sorted(maps.Keys(s.Moves)) {
		p, _ := s.Progress(endpoint) // cannot fail, because the endpoint has a move
		all = append(all, p)
	}
	return all
}

// Progress returns the state of an endpoint's move.
func (s *State) Progress(endpoint string) (*Progress, error) {
	m := s.Moves[endpoint]
	if m == nil {
		return nil, stored.Invalid(`the endpoint %q is not moving: see "longshore move status"`, endpoint)
	}
	p := &Progress{
		Endpoint: endpoint, Since: m.Began, Stored: s.Stored[endpoint], Limit: m.Limit, Direct: m.Direct,
		Subscriptions: []Drain{}, OldReplicas: []string{}, NewReplicas: []string{}, Blockers: []string{},
	}
	leaving := s.leaving(endpoint)
	halted := s.addReplicas(p, leaving)
	for _, source := range leaving {
		if source.keepsMessages() {
			s.addDrain(p, source, halted)
		}
	}
	p.Drained = len(p.Blockers) == 0
	for _, source := range s.Sources {
		if source.Endpoint == endpoint && source.Target && source.keepsMessages() && source.Count.total() > 0 && !s.inUse(source) {
			p.Warnings = append(p.Warnings, s.describeUnread(source).Headline+". "+source.lastCount())
		}
	}

	if len(p.NewReplicas) == 0 {
		p.block("no replica has a new transport or group: deploy once the move is drained, or run longshore move abort")
		return p, nil
	}
	if len(p.OldReplicas) > 0 {
		p.block("replicas %q still have the old settings: complete the deploy, or wait if they have just stopped", p.OldReplicas)
	}
	for _, source := range leaving {
		s.checkSuccessor(p, source)
	}
	p.Deployed, p.Check, p.Checked = len(p.Blockers) == 0, m.Check, m.Checked()
	switch {
	case !p.Checked:
		p.block("no new replica has checked the stored publishes yet: wait, or read its log")
	case m.Check.Refused > 0:
		p.block("the new transport would refuse stored publishes (%d): see longshore move status, and correct its settings or cancel them", m.Check.Refused)
	}
	return p, nil
}

// Next returns the next steps, of which there is at least one.
func (p *Progress) Next() []string {
	switch {
	case len(p.Blockers) == 0:
		return []string{"run longshore move finish"}
	case p.Drained && len(p.NewReplicas) == 0:
		return []string{"deploy the new settings, or run longshore move abort"}
	default:
		return p.Blockers
	}
}

// Counted reports whether every new source has a count.
func (p *Progress) Counted() bool {
	return !slices.ContainsFunc(p.Subscriptions, func(d Drain) bool { return d.NewCount.At.IsZero() })
}

// BlockedError has the reasons why a move cannot finish. The caller shows them.
type BlockedError struct{ Blockers []string }

func (*BlockedError) Error() string {
	return "the move cannot finish yet: take those steps first"
}

// Err returns a *BlockedError unless the move can finish.
func (p *Progress) Err() error {
	if len(p.Blockers) == 0 {
		return nil
	}
	return &BlockedError{p.Blockers}
}

func (p *Progress) block(format string, args ...any) {
	p.Blockers = append(p.Blockers, fmt.Sprintf(format, args...))
}

// leaving returns the old sources that a move must drain. If only some consumer groups change, it omits the
// sources that stay in use.
func (s *State) leaving(endpoint string) []*Source {
	old := s.oldSources(endpoint)
	replaced := slices.DeleteFunc(slices.Clone(old), func(source *Source) bool { return s.rival(source) == nil })
	if len(replaced) == 0 || slices.ContainsFunc(replaced, func(source *Source) bool { return source.Subscription == "" }) {
		return old
	}
	return slices.DeleteFunc(old, func(source *Source) bool { return s.inUse(source) && !slices.Contains(replaced, source) })
}

// addReplicas sorts the replicas into old and new ones, and reports whether all have halted.
func (s *State) addReplicas(p *Progress, leaving []*Source) (halted bool) {
	if names := s.ignoring(p.Endpoint); len(names) > 0 {
		p.block("replicas %q ignore the move: stop them, unless they are just starting", names)
	}
	var working []string
	ofEndpoint := s.all(func(source *Source) bool { return source.Endpoint == p.Endpoint })
	for _, r := range s.Live {
		m := s.Members[r.ID]
		if m == nil || m.Left || !slices.ContainsFunc(ofEndpoint, m.has) {
			continue
		}
		if !m.Parts[p.Endpoint].Halted {
			working = append(working, r.Name)
		}
		if slices.ContainsFunc(leaving, m.has) || slices.Contains(s.Moves[p.Endpoint].Replicas, r.ID) {
			p.OldReplicas = append(p.OldReplicas, r.Name)
		}
		if s.IsNew(r.ID, p.Endpoint) {
			p.NewReplicas = append(p.NewReplicas, r.Name)
		}
	}
	if len(working) > 0 {
		p.block("replicas %q are finishing their handlers and publishes: wait, or restart them", working)
	}
	return len(p.Blockers) == 0
}

func (s *State) addDrain(p *Progress, source *Source, halted bool) {
	d := Drain{Name: source.Subscription, From: source.place(), State: Draining, Count: source.Count}
	if next := s.rival(source); next != nil {
		d.From, d.To = source.placeBeside(next), next.placeBeside(source)
		d.NewCount = next.Count
		p.warnOf(&d, next)
	}
	var remains string
	fix := "wait"
	switch c := source.Count; {
	case c.unknown():
		d.State, remains = Unknown, "has an unknown number of messages"
		fix = "if that lasts, check the broker yourself, deploy, and finish with --assume-drained"
	case c.total() > 0:
		remains = "has " + c.figures() + " messages"
	case !source.drained(), s.hasCrashedPublisher(source):
		remains, fix = "may have received messages since the last count", "wait, and stop any publishers outside the outbox"
	case halted:
		d.State = Drained
	}
	p.Subscriptions = append(p.Subscriptions, d)

	switch {
	case remains == "":
		return
	case !s.inUse(source) && d.To == "":
		fix = "start a replica with its old settings, or run longshore queue forget if it was removed"
	case !s.inUse(source) && d.State != Unknown:
		fix = "start a replica with the old settings again"
	case p.Stored >= p.Limit && source.Count.total() > 0:
		fix = "the journal has reached the limit, so run longshore move begin with a higher --max-messages"
	}
	p.block("subscription %q %s on %s: %s", d.Name, remains, d.From, fix)
}

// warnOf adds the warnings about a subscription's new source.
func (p *Progress) warnOf(d *Drain, next *Source) {
	if warning := next.sharingWarning(); warning != "" {
		p.Warnings = append(p.Warnings, warning)
	}
	if n := d.NewCount.total(); n > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%q on %s already has a backlog of %d. "+
			"Any of those that the old source had too will run twice, unless the inbox knows them.", d.Name, d.To, n))
	}
}

// checkSuccessor adds a blocker unless one new source is ready to replace an old one.
func (s *State) checkSuccessor(p *Progress, old *Source) {
	successors := s.all(func(other *Source) bool { return other != old && other.at() == old.at() && s.inUse(other) })
	isOpen := func(r Replica) bool { return slices.Contains(s.Members[r.ID].Open, successors[0].ID) }
	switch {
	case len(successors) > 1:
		p.block("some new replicas use %s, and others %s: give all of them the same settings",
			successors[0].placeBeside(successors[1]), successors[1].placeBeside(successors[0]))
	case !old.keepsMessages():
	case len(successors) == 0:
		p.block("no new replica has the subscription %q: deploy it under the same name", old.Subscription)
	case !slices.ContainsFunc(s.readers(successors[0]), isOpen):
		p.block("subscription %q is not open on %s: see longshore status", old.Subscription, successors[0].place())
	case successors[0].Unmovable != "":
		p.block("%s", successors[0].Unmovable)
	}
}
