// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"time"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

func parentExitCases() []Case {
	return []Case{
		{
			ID: "process/leash", Section: sectionParentExit,
			Claim: "When stdin closes, the plugin stops settling, removes its directory and exits within two seconds, leaving no children.",
			Fix:   "When stdin reaches EOF, exit without acking the unsettled deliveries.",
			Run:   caseExitsOnStdinEOF,
		},
		{
			ID: "process/stays", Section: sectionParentExit,
			Claim: "The plugin keeps running until stdin closes, even after Close.",
			Fix:   "After Close, keep the process running until stdin reaches EOF.",
			Run:   caseKeepsRunningAfterClose,
		},
	}
}

// caseExitsOnStdinEOF checks that the plugin exits when its stdin closes. It tests a
// process right after the handshake, and then a process with unsettled deliveries.
func caseExitsOnStdinEOF(t *Trial) {
	raw := t.startRaw(handshake.CookieValue, "1")
	if raw.awaitHandshake() == nil {
		t.abortf(fixStart, "the plugin printed no handshake; %s", raw.describeOutput())
	}
	raw.checkExitOnEOF()

	const messages = 20
	p := t.StartConnected()
	tr := t.startTraffic(p)
	tr.roundTrip(messages)
	tr.send(messages)
	var unsettled []*Delivery
	if tr.sub != nil {
		unsettled = tr.sub.Take(messages)
	}
	p.checkExitOnEOF()
	if len(unsettled) > 0 && redeliversSoon(t.Info) {
		t.expectRedeliveryAfterRestart(unsettled, nil)
	}
}

// checkExitOnEOF closes stdin without calling Close and checks that no process remains.
func (p *Process) checkExitOnEOF() {
	processes := findProcesses(append(spawnedProcesses(p.PID()), p.PID())...)
	since := time.Now()
	p.CloseStdin()
	p.t.expectExit(processes, since)
}

// expectRedeliveryAfterRestart starts a new plugin process and checks that it
// redelivers the unsettled messages. A message with a forbidden key must not arrive.
func (t *Trial) expectRedeliveryAfterRestart(unsettled []*Delivery, forbidden []string) {
	p, s := t.startSubscribed()
	for _, d := range s.expectRedelivery(unsettled, forbidden, "they were settled") {
		if d != nil {
			s.Finish(d)
		}
	}
	s.Barrier()
	s.End()
	p.Close()
}

func caseKeepsRunningAfterClose(t *Trial) {
	p := t.StartConnected()
	tr := t.startTraffic(p)
	tr.roundTrip(1)
	tr.stop()
	p.callClose()
	if p.waitExit(t.Subject.Quiet) {
		t.Errorf("the plugin exited after Close (%v); it must wait until stdin closes", p.proc.Exit())
	}
	p.CloseStdin()
}
