// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/pluginapi"
)

// Endpoints on one broker share its queues. With two real transports, a message published on one never reaches
// a subscription on the other. A name that would carry it there is a clash, and fails the test.

// introduce tells each of a host's endpoints which others it must not reach.
func introduce(transports []pluginapi.Transport) (fakes []*fakeTransport) {
	for _, t := range transports {
		if t, ok := t.(*fakeTransport); ok && t.realName != "" {
			fakes = append(fakes, t)
		}
	}
	for _, t := range fakes {
		var strangers []*fakeTransport
		for _, other := range fakes {
			if other.broker == t.broker && other.realName != t.realName {
				strangers = append(strangers, other)
			}
		}
		t.broker.mu.Lock()
		t.strangers = strangers
		t.broker.mu.Unlock()
	}
	return fakes
}

// recordUsage keeps the usage of startup. Later inspections may ask about a single destination.
func (t *fakeTransport) recordUsage(u pluginapi.Usage) {
	t.broker.mu.Lock()
	defer t.broker.mu.Unlock()
	if t.usage.Registrations == nil && t.usage.Destinations == nil {
		t.usage = u
	}
}

func (s *Service) checkDeclaredNames() error {
	for _, t := range s.replaced {
		if clash := t.declaredClash(); clash != "" {
			return errors.New(clash)
		}
	}
	return nil
}

// declaredClash describes a declared destination that has the name of another transport's subscription, or returns "".
// It ignores patterns, because a broad one also matches destinations that the test never uses.
func (t *fakeTransport) declaredClash() string {
	t.broker.mu.Lock()
	defer t.broker.mu.Unlock()
	for _, to := range t.usage.Destinations {
		if clash := t.findClash(to.Name, func(string, string) bool { return false }); clash != "" {
			return clash
		}
	}
	return ""
}

// checkPublish halts the broker before a message can reach another transport's subscription.
func (t *fakeTransport) checkPublish(name string) {
	b := t.broker
	b.mu.Lock()
	clash := t.findClash(name, b.match)
	b.clash = cmp.Or(b.clash, clash)
	b.mu.Unlock()
	if clash != "" {
		b.queues.Halt()
	}
}

// findClash describes how a destination reaches another transport's subscription, or returns "". The caller
// holds the broker's mutex.
func (t *fakeTransport) findClash(destination string, matches func(subscription, name string) bool) string {
	for _, other := range t.strangers {
		for _, r := range other.usage.Registrations {
			if r.Name == destination || matches(r.Name, destination) {
				return fmt.Sprintf("messages for %q on %s would reach the subscription %q on %s, because one test broker replaces both transports: "+
					"give each endpoint its own broker with hosttest.ReplaceEach", destination, t.realName, r.Name, other.realName)
			}
		}
	}
	return ""
}

// publishedClash describes the clash that has halted the broker, or returns "".
func (b *Broker) publishedClash() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.clash
}
