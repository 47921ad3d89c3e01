// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"os"
	"strings"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// exitStatus is the exit status for Client.ExitAfterAcks.
const exitStatus = 7

// commands holds the faults that the broker's commands have enabled.
type commands struct {
	receive, settle gate
	acksUntilExit   int64 // acks left before the process exits; 0 disables the exit
	exitBeforeAck   bool
	panicAt         map[string]bool
}

// gate blocks callers of wait while a test makes the plugin hang.
type gate struct {
	mu      sync.Mutex
	blocked chan struct{} // nil while the gate is open
}

func (g *gate) set(block bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case block && g.blocked == nil:
		g.blocked = make(chan struct{})
	case !block && g.blocked != nil:
		close(g.blocked)
		g.blocked = nil
	}
}

// wait blocks until the gate opens or the link is stopped.
func (g *gate) wait(l *link) {
	for {
		g.mu.Lock()
		blocked := g.blocked
		g.mu.Unlock()
		if blocked == nil {
			return
		}
		select {
		case <-blocked:
		case <-l.ctx.Done():
			return
		}
	}
}

func (l *link) waitIfReceiveHung() { l.commands.receive.wait(l) }
func (l *link) waitIfSettleHung()  { l.commands.settle.wait(l) }

func (l *link) panicIfRequested(place string) {
	l.mu.Lock()
	requested := l.commands.panicAt[place]
	delete(l.commands.panicAt, place)
	l.mu.Unlock()
	if requested {
		panic("memory transport: panic on command in " + place)
	}
}

// countAck counts one ack toward the limit set by Client.ExitAfterAcks. It reports
// whether the process must exit at this ack, and whether to exit before sending it.
func (l *link) countAck() (last, before bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.commands.acksUntilExit == 0 {
		return false, false
	}
	l.commands.acksUntilExit--
	return l.commands.acksUntilExit == 0, l.commands.exitBeforeAck
}

// exit terminates the process. Without the Exit option, it disconnects permanently
// instead.
func (l *link) exit(status int) {
	if l.transport.exit != nil {
		l.transport.exit(status)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
	if l.conn != nil {
		_ = l.conn.Close()
	}
}

func (l *link) runCommand(f *wire.Frame) {
	var fault *core.Fault
	switch f.Text {
	case memory.CommandHangReceive:
		l.commands.receive.set(f.Num == 1)
		l.wakeReceivers()
	case memory.CommandHangSettle:
		l.commands.settle.set(f.Num == 1)
	case memory.CommandPanic:
		if f.Name == memory.PanicGoroutine {
			l.wg.Go(func() { panic("memory transport: panic on command in a goroutine") })
			return
		}
		l.mu.Lock()
		if l.commands.panicAt == nil {
			l.commands.panicAt = map[string]bool{}
		}
		l.commands.panicAt[f.Name] = true
		l.mu.Unlock()
		l.wakeReceivers()
	case memory.CommandExit:
		l.exit(int(f.Num))
	case memory.CommandExitAfter:
		l.mu.Lock()
		l.commands.acksUntilExit, l.commands.exitBeforeAck = f.Num, f.Num2 == 1
		l.mu.Unlock()
	case memory.CommandNoise:
		l.writeNoise(f)
	case memory.CommandResume:
		l.mu.Lock()
		report := l.reportResume
		l.mu.Unlock()
		if report != nil {
			report(f.Data)
		}
	default:
		fault = &core.Fault{Code: core.FaultUnsupported, Message: "unknown command " + f.Text}
	}
	// If the send fails, the broker sees the disconnect and stops waiting.
	_ = l.send(&wire.Frame{Kind: wire.CommandDone, Req: f.Req, Fault: fault})
}

// wakeReceivers makes every blocked Receive check for new commands.
func (l *link) wakeReceivers() {
	l.mu.Lock()
	subs := l.subscriptions()
	l.mu.Unlock()
	for _, s := range subs {
		monitor.Signal(s.wake)
	}
}

func (l *link) writeNoise(f *wire.Frame) {
	for range f.Num {
		switch f.Name {
		case "stdout":
			_, _ = os.Stdout.Write(f.Data)
		case "stderr":
			_, _ = os.Stderr.Write(f.Data)
		default:
			l.log.Warn(strings.TrimSpace(string(f.Data)))
		}
	}
}
