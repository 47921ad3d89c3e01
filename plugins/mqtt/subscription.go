// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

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

// StopIntake stops deliveries. With leave_group it also unsubscribes, so that retry copies published
// during shutdown go to the group's other members.
func (s *subscription) StopIntake() {
	s.Receiver.StopIntake()
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.reader.options.LeaveGroup && s.route.members == 1 {
		s.route.Unsubscribe()
	}
}

// Close ends the subscription without acking anything. It unsubscribes unless the session is persistent.
func (s *subscription) Close(context.Context) error {
	s.StopIntake()
	s.Receiver.Close()
	s.conn.leave(s.route)
	return nil
}
