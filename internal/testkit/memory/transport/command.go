// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"os"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

func (l *link) panicIfRequested(place string) {
	l.mu.Lock()
	requested := l.panicAt[place]
	delete(l.panicAt, place)
	l.mu.Unlock()
	if requested {
		panic("memory transport: panic on command in " + place)
	}
}

func (l *link) runCommand(f *wire.Frame) {
	var fault *core.Fault
	switch f.Text {
	case memory.CommandPanic:
		if f.Name == memory.PanicGoroutine {
			l.wg.Go(func() { panic("memory transport: panic on command in a goroutine") })
			return
		}
		l.mu.Lock()
		if l.panicAt == nil {
			l.panicAt = map[string]bool{}
		}
		l.panicAt[f.Name] = true
		l.mu.Unlock()
		l.wakeReceivers()
	case memory.CommandNoise:
		l.writeNoise(f)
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
