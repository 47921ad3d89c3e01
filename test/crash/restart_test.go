// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"syscall"

	"github.com/longshore-go/longshore/internal/testkit/history"
)

// gracefulRestarts is the plan for a broker that saves its messages only when it is shut down.
var gracefulRestarts = groupPlan{name: "restarts", size: 1, faults: []groupFault{
	func(g *group, _ *instance) { g.restartGracefully() },
	(*group).restartWithout,
}}

func (g *group) restartGracefully() {
	g.t.Helper()
	g.locked(func() { g.addFault(history.Note, 0, "broker shut down") })
	g.service.Source.restart()
}

// restartWithout restarts the broker while the given instance is down and has messages waiting.
func (g *group) restartWithout(in *instance) {
	g.t.Helper()
	g.leave(in, syscall.SIGINT)
	g.await("messages to queue up", func() bool { return len(g.messages) > g.newest+window || g.queueIsFull() })
	g.restartGracefully()
	g.join(in)
}
