// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// atExit holds the functions that stop shared brokers after the last test.
var atExit []func()

func TestMain(m *testing.M) {
	paralleltest.AtMost(8)
	os.Exit(leaktest.Run(m, atExit...))
}

// pluginPath builds the plugin and returns the path of its executable.
func pluginPath(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/mqtt/longshore-transport-mqtt")
}

// killPlugin kills the process whose pid appears in a log line.
func killPlugin(t *testing.T, line string) {
	t.Helper()
	var pid int
	_, rest, _ := strings.Cut(line, " pid=")
	if _, err := fmt.Sscan(rest, &pid); err != nil || pid <= 1 {
		t.Fatalf("no process in %q: %v", line, err)
	}
	if err := programtest.Kill(pid); err != nil {
		t.Fatal(err)
	}
}

// persistent returns a copy of the settings with a persistent session enabled.
func persistent(set settings.Settings) settings.Settings {
	set.CleanStart, set.SessionExpiry = new(false), core.Duration(time.Hour)
	return set
}

// persistentSession enables a persistent session in s.
func persistentSession(s *settings.Settings) {
	s.CleanStart, s.SessionExpiry = new(false), core.Duration(time.Hour)
}

// clientID is the MQTT client id of the service under test.
const clientID = "svc"

// smallPackets lowers the packet limit to 1 MiB.
func smallPackets(s *settings.Settings) { s.MaxPacketSize = 1 << 20 }
