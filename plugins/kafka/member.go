// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

const (
	// joinGrace is how long a join may take before the subscription is reported as unhealthy. By
	// default, brokers delay the first rebalance of a new group by three seconds.
	joinGrace = 4 * time.Second
	// joinWait is how long startup waits for the join. It exceeds joinGrace by more than
	// problemInterval, so a slow join has been reported by the time startup continues. The service
	// is therefore never ready before it has joined the group.
	joinWait = joinGrace + 1500*time.Millisecond
	// problemInterval is the time between reports of a member's health.
	problemInterval = 250 * time.Millisecond
	// rebalanceTimeout is how long the group waits for a member to join again.
	rebalanceTimeout = time.Minute
	// closeTimeout is the timeout for the final commit, and also for the request to leave the
	// group.
	closeTimeout = 2 * time.Second
)

// member is a consumer in a consumer group.
type member struct {
	*consumer
	ctx        context.Context //nolint:containedctx // the context of the Read call
	first      starts          // the start option's positions; empty for "beginning", and cleared after the first join
	instanceID string          // the static member ID, which lets a restarted plugin replace its old session at once
	replaces   bool            // true until the first join if an earlier member may have had this instanceID
	eager      bool            // the member gives up all its partitions before each join; see balancers
	polling    atomic.Bool     // set once startup has finished and nothing waits on joinDone
	joinDone   chan error      // receives nil after a join, or a permanent join error

	// id is the member ID under which the current partitions were assigned. It is written with both
	// consumer.ownership and consumer.mu held.
	id string

	// These are guarded by consumer.mu.
	outSince time.Time // when the member started to join or lost its membership; zero while it is in the group
	joinErr  error
}

// errNotCooperative reports that a group has refused a member that offers only cooperative
// rebalances.
var errNotCooperative = errors.New("the group does not rebalance cooperatively")

func (c *consumer) readInGroup(ctx context.Context, first starts) error {
	err := c.readAsMember(ctx, first, false)
	if errors.Is(err, errNotCooperative) {
		c.session.log.Info("the group has members without the cooperative-sticky assignor, so a rebalance pauses all of this member's partitions", "group", c.options.Group)
		err = c.readAsMember(ctx, first, true)
	}
	return err
}

func (c *consumer) readAsMember(ctx context.Context, first starts, eager bool) error {
	s, timeout := c.session, time.Duration(c.session.settings.SessionTimeout)
	m := &member{consumer: c, ctx: ctx, first: first, eager: eager, joinDone: make(chan error, 1), outSince: time.Now()}
	m.instanceID = fmt.Sprintf("longshore-%s-%d", s.instanceID, c.sub.ID)
	groups, err := s.admin.DescribeGroups(ctx, c.options.Group)
	m.replaces = err != nil || slices.ContainsFunc(groups[c.options.Group].Members, func(other kadm.DescribedGroupMember) bool {
		return other.InstanceID != nil && *other.InstanceID == m.instanceID
	})
	clientCtx, abort := context.WithCancel(s.ctx) // outlives ctx, so that the final commit can run
	defer abort()
	client, err := c.newClient(clientCtx,
		kgo.ConsumerGroup(c.options.Group), kgo.InstanceID(m.instanceID), kgo.ConsumeTopics(c.sub.Name), kgo.Balancers(balancers(eager)...),
		kgo.SessionTimeout(timeout), kgo.HeartbeatInterval(min(timeout/4, time.Second)), // members learn of a rebalance from heartbeats
		kgo.RebalanceTimeout(rebalanceTimeout), kgo.DisableAutoCommit(), kgo.WithHooks(m),
		kgo.OnPartitionsAssigned(m.assigned), kgo.AdjustFetchOffsetsFn(m.resumeAt), kgo.OnPartitionsRevoked(m.revoked), kgo.OnPartitionsLost(m.lost),
	)
	if err != nil {
		return err
	}
	c.client = client
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { m.commitUntil(clientCtx, stop) })
	running.Go(func() { m.reportProblemsUntil(stop) })
	defer func() {
		defer time.AfterFunc(closeTimeout, abort).Stop()
		close(stop)
		running.Wait()
		m.leave()
	}()

	// A dead member can delay the join until its session expires. That must not fail startup, so
	// continue after joinWait even if the join is incomplete.
	wait := time.NewTimer(joinWait)
	defer wait.Stop()
	select {
	case err := <-m.joinDone:
		if err != nil {
			return err
		}
	case <-wait.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	m.polling.Store(true)
	c.sub.OnBacklogStats(m.backlog)
	c.sub.OnConfirm(m.confirm)
	return c.poll(ctx)
}

// leave closes the client and leaves the group. It sends the request itself, because the client
// does not send one for a static member.
func (m *member) leave() {
	s := m.session
	m.client.Close()
	// Include the member ID, so that the request cannot remove a newer member that has the same
	// instance ID.
	memberID, _ := m.client.GroupMetadata()
	request := kmsg.NewPtrLeaveGroupRequest()
	request.Group, request.Members = m.options.Group, []kmsg.LeaveGroupRequestMember{{MemberID: memberID, InstanceID: &m.instanceID}}
	ctx, cancel := context.WithTimeout(s.ctx, closeTimeout)
	defer cancel()
	if _, err := request.RequestWith(ctx, s.client); err != nil {
		s.log.Warn("cannot leave the group; it waits for session_timeout", "group", m.options.Group, "error", err)
	}
}

// reportProblemsUntil reports the subscription's health to the host, until stop is closed.
func (m *member) reportProblemsUntil(stop <-chan struct{}) {
	tick := time.NewTicker(problemInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			m.sub.SetProblem(m.problem())
		case <-stop:
			return
		}
	}
}

// problem returns why the subscription is unhealthy, or nil.
func (m *member) problem() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.joinErr != nil:
		return m.joinErr
	case !m.outSince.IsZero() && time.Since(m.outSince) > joinGrace:
		return &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "waiting to join group " + m.options.Group +
			"; its coordinator may not be answering, or may be waiting for a slow or dead member"}
	}
	return m.commitErr
}

// OnGroupManageError implements [kgo.HookGroupManageError]. The client retries the join by itself,
// but always with the same assignors.
func (m *member) OnGroupManageError(err error) {
	f := fault("join group "+m.options.Group, err)
	m.mu.Lock()
	m.joinErr = f
	m.mu.Unlock()
	refused := !m.eager && errors.Is(err, kerr.InconsistentGroupProtocol)
	switch {
	case refused && m.polling.Load():
		m.sub.Fail(&core.Fault{Code: core.FaultConflict, Transient: true, Message: "group " + m.options.Group + " has changed its assignor; joining it again"})
	case refused:
		m.reportJoin(errNotCooperative)
	case !f.Transient:
		m.reportJoin(f)
	}
}

func (m *member) reportJoin(err error) {
	monitor.TrySend(m.joinDone, err)
}

// assigned runs after each join, with the partitions that the member has gained.
func (m *member) assigned(ctx context.Context, client *kgo.Client, gained map[string][]int32) {
	m.interruptFetch() // the fetch may hold records from an earlier assignment of the same partition
	m.ownership.Lock()
	defer m.ownership.Unlock()
	id, _ := client.GroupMetadata()
	m.mu.Lock()
	// The client keeps the partitions of a member that was evicted during a join, although another
	// member may have read them since.
	stale := id != m.id && len(m.partitions) > 0
	if !stale {
		m.id = id
	}
	m.mu.Unlock()
	if stale {
		m.sub.Fail(&core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "the member was removed from group " + m.options.Group + " during a rebalance"})
		return
	}
	if err := m.commitStart(ctx, client); err != nil {
		f := fault("commit the start of group "+m.options.Group, err)
		f.Transient = true
		m.sub.Fail(f)
		return
	}
	if m.replaces {
		// Replacing a static member does not trigger a rebalance, so force one. If the old member
		// died between the two rounds of a cooperative rebalance, the partitions that it gave up
		// would otherwise stay unassigned.
		m.replaces = false
		client.ForceRebalance()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range gained[m.sub.Name] {
		m.own(id)
	}
	m.outSince, m.joinErr = time.Time{}, nil
	m.session.log.Debug("joined the group", "group", m.options.Group, "topic", m.sub.Name)
	m.reportJoin(nil)
}
