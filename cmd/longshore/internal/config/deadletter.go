// SPDX-License-Identifier: Apache-2.0

package config

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// DeadLetter is the destination of messages that fail permanently.
type DeadLetter struct {
	Store  bool   `json:"store" doc:"Keep dead letters in the journal, for longshore dlq. Use it instead of to and name."`
	To     string `json:"to" doc:"The endpoint to publish to."`
	Name   string `json:"name" env:"true" doc:"The topic, key or queue to publish to."`
	Causes bool   `json:"causes" doc:"Add x-longshore-* failure headers even if the transport encodes headers in the payload."`
}

// Collect configures collect_dead_letters. It names the subscription that receives
// replays of the collected messages.
type Collect struct {
	From string `json:"from" doc:"The endpoint of the subscription that gets the replays. Default: this subscription's."`
	Name string `json:"name" env:"true" doc:"The subscription that gets the replays. Default: the one in each message's x-longshore-* headers."`
}

// CollectedFor returns the subscription that s names in collect_dead_letters, or nil.
func (f *File) CollectedFor(s *Subscription) *Subscription {
	for _, other := range f.Subscriptions {
		if other != nil && other.Collect == nil && other.From == cmp.Or(s.Collect.From, s.From) && other.Name == s.Collect.Name {
			return other
		}
	}
	return nil
}

func (c *checker) checkDeadLetter(path string, d *DeadLetter) {
	switch {
	case d.Store && *d != DeadLetter{Store: true}:
		c.fail(path+".store", "keep store alone, or publish and read that topic with collect_dead_letters", "cannot be combined with to, name or causes")
	case d.Store:
		c.requireJournal(path + ".store")
	case d.To == "":
		c.fail(path+".to", "set to and name, or store: true", "is missing")
	case d.Name == "":
		c.fail(path+".name", "set to and name, or store: true", "is missing")
	}
	c.checkEndpointName(path+".to", d.To)
}

// checkCollect checks a subscription that has collect_dead_letters as its handler.
func (c *checker) checkCollect(path string, s *Subscription) {
	at := path + ".collect_dead_letters"
	c.requireJournal(at)
	policy := s.Policy
	policy.Window = nil
	if policy != (Policy{}) || s.Forward != nil || s.Handler != (Handler{}) || !reflect.ValueOf(s.Routing).IsZero() || s.RetryTo != nil {
		c.fail(at, "keep only from, name, options, window and paused beside it", "cannot be combined with a handler or a policy")
	}
	// Skip the comparison if a name still contains a reference, as it can after
	// LoadForJournal.
	unexpanded := func(other *Subscription) bool {
		return other != nil && strings.Contains(other.Name+s.Collect.Name, "${")
	}
	if *s.Collect != (Collect{}) && !slices.ContainsFunc(c.file.Subscriptions, unexpanded) && c.file.CollectedFor(s) == nil {
		c.fail(at, "give the from and name of a subscription with a handler, or use {}", "names no subscription of this service")
	}
}

func (c *checker) requireJournal(path string) {
	if !c.has("journal") {
		c.fail(path, "add journal: {path: "+SuggestedJournal(c.file.name)+"} at the top level", "needs a journal")
	}
}
