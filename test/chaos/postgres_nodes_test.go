// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// postgresPair is a primary and its synchronous standby. Like a failover manager, it promotes the
// standby when the primary is killed or frozen, and later rebuilds the old primary as a standby.
type postgresPair struct {
	servers  [2]*postgres.Server
	down     [2]bool
	primary  int
	promoted bool // the standby was promoted after the last restore
}

// urls lists both hosts in each URL, because clients must find the current primary.
func (p *postgresPair) urls() []string {
	return []string{postgres.PairURL(p.servers[0], p.servers[1]), postgres.PairURL(p.servers[1], p.servers[0])}
}

func (p *postgresPair) shutDown(t *testing.T, node int) {
	p.servers[node].ShutDown(t)
	p.down[node] = true
}

func (p *postgresPair) kill(t *testing.T, node int) {
	p.servers[node].Stop()
	p.replace(t, node)
}

func (p *postgresPair) freeze(t *testing.T, node int) {
	p.servers[node].Freeze(t)
	p.replace(t, node)
}

// replace records that a node has failed. If it was the primary, a running standby takes over.
func (p *postgresPair) replace(t *testing.T, node int) {
	p.down[node] = true
	if other := 1 - node; node == p.primary && !p.down[other] {
		p.servers[other].Promote(t)
		p.primary, p.promoted = other, true
	}
}

func (p *postgresPair) restore(t *testing.T) {
	primary, standby := p.servers[p.primary], p.servers[1-p.primary]
	if p.down[p.primary] {
		primary.Start(t)
	}
	if p.promoted {
		standby.Stop() // it may still be frozen
		standby.Follow(t, primary)
		primary.Set(t, "synchronous_standby_names", "*")
	} else if p.down[1-p.primary] {
		standby.Start(t)
	}
	p.down, p.promoted = [2]bool{}, false
}
