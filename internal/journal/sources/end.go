// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// End is the result of an endpoint's latest move. A disconnected replica uses it to decide whether to resume.
type End struct {
	At time.Time `json:"at"`
	// Finished is the start time (Move.Began) of the latest move that was not aborted.
	Finished time.Time `json:"finished,omitzero"`
	Sources  []int     `json:"sources"`          // the IDs of the sources that the service uses after the move
	Forced   []int64   `json:"forced,omitempty"` // the replicas that may resume regardless of their settings
}

// AssumeDrained marks the old sources with an unknown count as empty, on an operator's confirmation.
// It skips sources that a replica still reads, and returns the names of those that it marked.
func (s *State) AssumeDrained(endpoint string) (names []string) {
	s.removeGone()
	for _, source := range s.oldSources(endpoint) {
		if source.keepsMessages() && source.Count.unknown() && !s.inUse(source) {
			source.assumeDrained(s.Now())
			names = append(names, source.Subscription)
		}
	}
	return names
}

// Finish ends a move after the deploy.
func (s *State) Finish(endpoint string, force bool) error {
	p, err := s.Progress(endpoint)
	if err != nil {
		return err
	}
	if err := p.Err(); err != nil && !force {
		return err
	}
	var kept []*Source
	for _, source := range s.all(func(source *Source) bool { return source.Endpoint == endpoint }) {
		if source.Old && s.rival(source) != nil {
			source.Watched = false // from now on, report the old source only if it was not drained
		} else if s.inUse(source) {
			kept = append(kept, source)
		}
	}
	s.end(endpoint, kept, s.Moves[endpoint].Began, force)
	return nil
}

// Abort ends a move before the deploy.
func (s *State) Abort(endpoint string, force bool) error {
	p, err := s.Progress(endpoint)
	if err != nil {
		return err
	}
	if len(p.NewReplicas) > 0 && !force {
		return fmt.Errorf("replicas %q have the new settings, and would publish to the new broker: roll them back first", p.NewReplicas)
	}
	s.end(endpoint, s.oldSources(endpoint), s.Ends[endpoint].Finished, force)
	return nil
}

func (s *State) end(endpoint string, kept []*Source, finished time.Time, force bool) {
	s.removeGone()
	end := End{At: s.Now(), Finished: finished}
	for _, source := range kept {
		source.Seen, source.Target = end.At, false
		source.Watched = source.Watched || source.keepsMessages()
		end.Sources = append(end.Sources, source.ID)
	}
	if force {
		end.Forced = s.liveIDs()
	}
	put(&s.Ends, endpoint, end)

	delete(s.Moves, endpoint)
	for _, source := range s.oldSources(endpoint) {
		source.Old = false
	}
	for _, m := range s.Members {
		delete(m.Parts, endpoint)
	}
}

// Follower tracks an endpoint's moves for one process, to detect a move that the process has missed.
type Follower struct {
	started   bool
	startedIn time.Time // Move.Began of the move during which the process started, if any
	seen      End
	missed    bool
}

// Missed reports whether a move has ended with settings that differ from this process's. The process
// must then not resume. Call it with each record that the process reads. r may be nil.
func (f *Follower) Missed(r *Record, endpoint string, replica int64, own []stored.Source) bool {
	if r == nil || f.missed {
		return f.missed
	}
	end := r.Ends[endpoint]
	switch {
	case !f.started: // the first call never reports a miss: starting with old settings may be deliberate
		f.started = true
		if m := r.Moves[endpoint]; m != nil {
			f.startedIn = m.Began
		}
	case !end.At.After(f.seen.At):
		return false
	case !slices.Contains(end.Forced, replica):
		// A process that started before a finished move may have the old broker address, even with unchanged sources.
		isOlder := end.Finished.After(f.seen.Finished) && !end.Finished.Equal(f.startedIn)
		f.missed = isOlder || slices.ContainsFunc(own, func(source stored.Source) bool { return r.replaces(&end, &source) })
	}
	f.seen = end
	return f.missed
}

// replaces reports whether the move replaced source with another one of the same name.
func (r *Record) replaces(end *End, source *stored.Source) bool {
	return r.first(func(kept *Source) bool {
		return kept.Subscription == source.Subscription && slices.Contains(end.Sources, kept.ID) && !kept.readsSame(source)
	}) != nil
}
