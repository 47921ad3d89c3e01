// SPDX-License-Identifier: Apache-2.0

//go:build integration

package e2e

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
)

// The host of a client id is killed under load, twice, and the next
// one starts at once: the plugin of the one before does not fight for the session,
// and nothing is lost.
func TestKilledHostFreesClientIDs(t *testing.T) {
	t.Parallel()
	const messages, kills = 600, 2
	b := mosquitto.Start(t, mosquitto.Config{})
	out := b.Subscribe(1, []string{"out"})
	mqttPlugin(t) // beside the command
	file := serviceFile(t, fmt.Sprintf(`
endpoints:
  broker: {transport: mqtt, settings: {url: %q, client_id: %s, clean_start: false, session_expiry: 1h}}
subscriptions:
  - {from: broker, name: t, forward: {to: broker, name: out}}
`, b.URL(), mqttClient))
	dir := tempdir.Short(t)
	came := map[string]bool{}
	take := func(upTo int) {
		for len(came) < upTo {
			for _, m := range out.Messages(1) {
				came[string(m.Payload)] = true
			}
		}
	}
	var before *process
	for round := range kills + 1 {
		p := startProgram(t, file, nil, withRuntimeDir(dir))
		p.awaitReady()
		if before == nil {
			newFeeder(t, b.URL(), 1, messages).allow(messages)
		} else {
			<-before.ended
			before.expectPluginsExit()
		}
		if round == kills {
			take(messages)
			p.terminate()
			if lost := p.log.containing("WARN", "no connection"); len(lost) > 0 {
				t.Errorf("the last one has lost its connection: %v", lost)
			}
			break
		}
		take((round + 1) * messages / (kills + 1))
		p.signal(syscall.SIGKILL)
		before = p
	}
	if left := filesIn(dir); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}
