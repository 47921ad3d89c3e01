// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
)

// rejoinTime is the part of rebalanceTimeout that is reserved for committing and rejoining after a handover.
const rejoinTime = 10 * time.Second

// revoked runs when a rebalance takes partitions away. It lets the host finish the records that
// it has started and then commits, so that the next owner neither overtakes nor repeats them.
func (m *member) revoked(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
	ids := partitions[m.sub.Name]
	if len(ids) == 0 {
		return
	}
	scopes := m.stopReading(ids)
	if m.evicted(client) {
		m.revoke(scopes)
	} else {
		m.handOver(scopes)
	}
	m.ownership.Lock()
	defer m.ownership.Unlock()
	if err := m.commit(ctx, client); err != nil && !errors.Is(err, context.Canceled) {
		m.session.log.Warn("cannot commit before a rebalance; expect duplicates", "topic", m.sub.Name, "error", err)
	}
	m.forget(ids)
	if m.eager { // an eager member reads nothing until it has rejoined
		m.mu.Lock()
		m.outSince = time.Now()
		m.mu.Unlock()
	}
}

// lost runs when the member has dropped out of the group. It does not commit, because other members
// may already own the partitions.
func (m *member) lost(context.Context, *kgo.Client, map[string][]int32) {
	m.mu.Lock()
	m.outSince = time.Now()
	ids := slices.Collect(maps.Keys(m.partitions))
	m.mu.Unlock()
	m.revoke(m.stopReading(ids))
	m.ownership.Lock()
	defer m.ownership.Unlock()
	m.forget(ids)
}

// stopReading makes sure that no more records of the partitions are delivered, and returns their
// scopes.
func (m *member) stopReading(ids []int32) (scopes []string) {
	m.mu.Lock()
	for _, id := range ids {
		if p := m.partitions[id]; p != nil {
			p.leaving = true
			p.dropQueue()
			scopes = append(scopes, p.scope)
		}
	}
	m.mu.Unlock()
	m.interruptFetch()
	return scopes
}

// evicted reports whether the member had to rejoin under a new ID. Another member may then have owned
// its partitions in between.
func (m *member) evicted(client *kgo.Client) bool {
	current, _ := client.GroupMetadata()
	m.mu.Lock()
	defer m.mu.Unlock()
	return current != m.id
}

func (m *member) handOver(scopes []string) {
	ctx, cancel := context.WithTimeout(m.ctx, rebalanceTimeout-rejoinTime)
	defer cancel()
	if err := m.sub.HandOver(ctx, scopes...); errors.Is(err, context.DeadlineExceeded) {
		m.session.log.Warn("the host did not finish its records before a rebalance; expect duplicates", "partitions", scopes)
	}
}

func (m *member) revoke(scopes []string) {
	for _, scope := range scopes {
		m.sub.Revoke(scope)
	}
}

// forget stops tracking partitions. The caller must hold m.ownership.
func (m *member) forget(ids []int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range ids {
		delete(m.partitions, id)
	}
}

// confirm checks that the member is still in the group, and returns how long it keeps its partitions without
// another heartbeat. It sends its own heartbeat, because the client does not report heartbeat results.
func (m *member) confirm(ctx context.Context) (time.Duration, error) {
	request := kmsg.NewPtrHeartbeatRequest()
	request.Group, request.InstanceID = m.options.Group, &m.instanceID
	_, request.Generation = m.client.GroupMetadata()
	m.mu.Lock()
	request.MemberID = m.id
	joined := m.outSince.IsZero()
	m.mu.Unlock()
	if !joined {
		return 0, &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "waiting to join group " + m.options.Group}
	}
	response, err := request.RequestWith(ctx, m.client)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	validFor, err := ownershipAfter(err, time.Duration(m.session.settings.SessionTimeout))
	if err != nil {
		return 0, fault("send a heartbeat to group "+m.options.Group, err)
	}
	return validFor, nil
}

// ownershipAfter returns how long a member keeps its partitions without further heartbeats, given the result
// of the last one. A rebalance evicts a member that has not rejoined within rebalanceTimeout, even if
// its session lasts longer.
func ownershipAfter(err error, session time.Duration) (time.Duration, error) {
	switch {
	case err == nil:
		return min(session, rebalanceTimeout-rejoinTime), nil
	case errors.Is(err, kerr.RebalanceInProgress): // a handover may already have used all of rebalanceTimeout except rejoinTime
		return min(session, rejoinTime), nil
	}
	return 0, err
}
