// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
)

// The host is killed twice under load, and a new one starts at once with the same client ID. The old
// host's plugin must not take the session back, and no message may be lost.
func TestKilledHostFreesClientIDs(t *testing.T) {
	t.Parallel()
	const messages, kills = 600, 2
	b := mosquitto.Start(t, mosquitto.Config{})
	out := b.Subscribe(1, []string{"out"})
	mqttPlugin(t) // builds the plugin next to the command
	file := serviceFile(t, fmt.Sprintf(`
endpoints:
  broker: {transport: mqtt, settings: {url: %q, client_id: %s, session_expiry: 1h}}
journal: {path: $JOURNAL}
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
				t.Errorf("the last host lost its connection: %v", lost)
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
