// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

// unsubscribeTimeout limits how long a broker that does not answer delays a shutdown.
const unsubscribeTimeout = 2 * time.Second

type subscription struct {
	*intake.Receiver
	conn       *conn
	connection *connection
	route      *route
	reader     reader
	qos        int // the QoS that the broker granted
}

// Profiles reflects the QoS and session expiry that the broker granted.
func (s *subscription) Profiles() []core.Capabilities {
	return s.reader.profiles(s.conn.endpoint.ackMode(), s.qos, s.conn.endpoint.persistent() && s.connection.Persistent())
}

// Drain delivers the queued messages that the broker will not redeliver. If the subscription ends with this
// process, Drain first unsubscribes, and waits for the messages that the broker sent before it saw that.
func (s *subscription) Drain() {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.route.members > 1 || s.conn.endpoint.persistent() && !s.reader.options.LeaveGroup {
		s.Receiver.Drain()
		return
	}
	time.AfterFunc(unsubscribeTimeout, s.Receiver.Drain)
	s.route.Unsubscribe(s.Receiver.Drain)
}

// StopIntake stops deliveries. With leave_group it also unsubscribes, so that retry copies published
// during shutdown go to the group's other members.
func (s *subscription) StopIntake() {
	s.Receiver.StopIntake()
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.reader.options.LeaveGroup && s.route.members == 1 {
		s.route.Unsubscribe(nil)
	}
}

// Close ends the subscription without acking anything. It unsubscribes unless the session is persistent.
func (s *subscription) Close(context.Context) error {
	s.StopIntake()
	s.Receiver.Close()
	s.conn.leave(s.route)
	return nil
}
