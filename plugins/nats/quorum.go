// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
)

const (
	// quorumInterval is the time between checks of a cluster that has a leader.
	quorumInterval = 3 * time.Second
	// quorumTimeout is the timeout of one check. Just after the leader has died, no server responds.
	quorumTimeout = 2 * time.Second
	// electionTime is how long a server may report that it has no leader during an ordinary election.
	electionTime = 3 * time.Second
)

// quorum tracks whether a JetStream cluster has a leader, which needs a majority of its servers.
// The connection's state cannot show that, because it stays open without a leader.
type quorum struct {
	next            time.Time // the time of the next check
	leaderlessSince time.Time // when the server began to report that there is no leader, or zero
	denied          bool      // the user lacks the permission for the check, so it is skipped
}

// check returns a fault if the server has been reporting that there is no leader.
func (q *quorum) check(ctx context.Context, s *session) error {
	// A leaf node has no cluster name even if the JetStream that it uses is clustered.
	mayBeClustered := s.conn.ConnectedClusterName() != "" || apiPrefix(s.settings) != jetstream.DefaultAPIPrefix
	if q.denied || time.Now().Before(q.next) || !mayBeClustered {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	// Check by listing streams: only the leader responds to that request, and publishers already have the permission.
	_, err := s.listStreams(ctx, s.inbox.Subject)
	f, _ := errors.AsType[*core.Fault](err)
	_, answered := errors.AsType[*jetstream.APIError](err)
	switch {
	case hasCode(err, codeNoLeader):
		q.leaderlessSince = cmp.Or(q.leaderlessSince, time.Now())
	case err == nil, answered, f != nil:
		*q = quorum{next: time.Now().Add(quorumInterval), denied: f != nil}
	}
	if q.leaderlessSince.IsZero() || time.Since(q.leaderlessSince) < electionTime {
		return nil
	}
	return transient(core.FaultUnavailable, "server %s reports that JetStream has no leader; a majority of the cluster's servers may be down or cut off",
		s.conn.ConnectedServerName())
}
