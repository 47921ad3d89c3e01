// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
)

// minUsefulExpiry is the shortest session expiry that outlasts a slow deploy or a reboot.
const minUsefulExpiry = 10 * time.Minute

// sessionLoss says what discarding a session does.
const sessionLoss = "loses unacked messages, and those sent while the service is down"

// risks returns a finding for each setting or option that can make the subscription r lose messages.
func (e *endpoint) risks(r *reader) (found []pluginapi.Finding) {
	add := func(option, message, fix string) {
		found = append(found, pluginapi.Finding{Risk: true, Option: option, Message: message, Fix: fix})
	}
	switch expiry := time.Duration(e.settings.SessionExpiry); {
	case *r.options.QoS == 0:
		add("qos", "0 has no acks, so a crash loses unhandled messages, and the broker keeps none while the service is down", "set it to 1")
	case e.cleanStart():
		add("settings.clean_start", "each start discards the session, which "+sessionLoss,
			"remove it, and set a client_id and a session_expiry such as 24h")
	case expiry < minUsefulExpiry:
		add("settings.session_expiry", fmt.Sprintf("the broker discards the session %v after a disconnect, which %s", expiry, sessionLoss),
			"set it to the longest outage that you expect, such as 24h")
	}
	if size := e.settings.MaxPacketSize; size < MaxMessage {
		add("settings.max_packet_size", fmt.Sprintf("the broker silently drops incoming messages over %d bytes", size),
			"remove it, and limit the size at the broker")
	}
	if r.options.LeaveGroup {
		add("leave_group", "the broker discards new messages once the last member has left", "remove it from at least one member")
	}
	return found
}

func unreadDeadLetters() pluginapi.Finding {
	return pluginapi.Finding{
		Risk: true, Message: "the broker discards dead letters unless a subscription exists, and none on this endpoint reads them",
		Fix: "use StoreDeadLetters, or subscribe to the topic",
	}
}
