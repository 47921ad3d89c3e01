// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

func TestMain(m *testing.M) {
	paralleltest.AtMost(4)
	leaktest.Main(m)
}

// kept are settings with a session that the server keeps.
func kept(set settings.Settings) settings.Settings {
	set.CleanStart, set.SessionExpiry = new(false), core.Duration(time.Hour)
	return set
}

// keptSession has the server keep the session over a reconnect.
func keptSession(s *settings.Settings) {
	s.CleanStart, s.SessionExpiry = new(false), core.Duration(time.Hour)
}

// clientID is the service's name at the broker.
const clientID = "svc"

// smallPackets lowers the packet limit to 1 MiB.
func smallPackets(s *settings.Settings) { s.MaxPacketSize = 1 << 20 }
