// SPDX-License-Identifier: Apache-2.0

package client

import (
	"sync"
	"time"
)

// avoidTime is how long new connections to a frozen broker are failed immediately. Together with the ping
// and handshake timeouts, it exceeds the 30 s that the cluster takes to replace the broker.
const avoidTime = 2 * keepAlive

// frozenBrokers remembers the brokers that accepted a connection and then did not answer. The library
// sends its lookups to each broker in turn, so each step of a reconnect would wait for such a broker again.
type frozenBrokers struct {
	since sync.Map // maps each host to the time of its handshake timeout, or to zero after a later success
}

func (f *frozenBrokers) remove(host string) { f.since.Store(host, time.Time{}) }

func (f *frozenBrokers) add(host string) { f.since.Store(host, time.Now()) }

// avoids reports whether host is frozen while another known host is not. If only one host is known, it is
// never avoided, because it may be a proxy that also leads to the healthy brokers.
func (f *frozenBrokers) avoids(host string) bool {
	if !f.contains(host) {
		return false
	}
	for other := range f.since.Range {
		if !f.contains(other.(string)) {
			return true
		}
	}
	return false
}

func (f *frozenBrokers) contains(host string) bool {
	since, ok := f.since.Load(host)
	return ok && time.Since(since.(time.Time)) < avoidTime
}
