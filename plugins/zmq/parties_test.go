// SPDX-License-Identifier: Apache-2.0

package zmq_test

import "testing"

// party makes what a service talks to: sockets of libzmq, or endpoints of ours.
type party interface {
	// open opens the far end of a kind: PUSH, PULL, PUB, SUB, DEALER or ROUTER. It
	// listens at an address, or dials what it is given; SUB takes a prefix.
	open(t *testing.T, kind string, w where) end
}

// where says where a far end is.
type where struct {
	bind    string
	connect []string
	prefix  string
}

// end is a far end. Messages look as "name payload header=value ...".
type end interface {
	address() string
	// put sends a message; a DEALER's is a request, a ROUTER's a reply to the
	// request that it got last. A PUB's is sent once somebody wants it.
	put(name, payload string, headers ...string)
	got(n int) []string // waits for n further messages
	rest() []string     // waits until nothing comes any more
	loses()             // waits until one that dials has seen the end of its peer
	close()
}

// farParties are the peers to test against. The integration tier adds libzmq.
var farParties = map[string]party{"longshore": own{}}

// parties runs f against each kind of peer, in parallel.
func parties(t *testing.T, f func(t *testing.T, p party)) {
	t.Parallel()
	for name, p := range farParties {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f(t, p)
		})
	}
}
