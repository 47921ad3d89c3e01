// SPDX-License-Identifier: Apache-2.0

// Package guard calls code that users and transport authors wrote, and contains its panics.
package guard

import (
	"fmt"
	"log/slog"
	"runtime/debug"

	"github.com/longshore-go/longshore/core"
)

// Panic is a recovered panic.
type Panic struct {
	Value any
	Stack string
}

// Call calls f and returns its panic, or nil.
func Call(f func()) (panicked *Panic) {
	defer catch(&panicked)
	f()
	return nil
}

// Isolate is like Call, but runs f on its own goroutine and waits for it. The caller
// therefore survives runtime.Goexit too, which sets exited.
func Isolate(f func()) (panicked *Panic, exited bool) {
	returned := false
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer catch(&panicked)
		f()
		returned = true
	}()
	<-done
	return panicked, !returned && panicked == nil
}

// Transport calls f, which calls the named method of a transport. It logs a panic and
// returns it as a fault, so that it fails one call or stream instead of the process.
func Transport(log *slog.Logger, method string, f func()) *core.Fault {
	p := Call(f)
	if p == nil {
		return nil
	}
	log.Error("transport panicked", "in", method, "panic", fmt.Sprint(p.Value), "stack", p.Stack)
	return &core.Fault{
		Code:    core.FaultInternal,
		Message: fmt.Sprintf("%s panicked: %v; the plugin's log has the stack", method, p.Value),
	}
}

// catch recovers from a panic and stores it. It must be deferred.
func catch(panicked **Panic) {
	if v := recover(); v != nil {
		*panicked = &Panic{Value: v, Stack: string(debug.Stack())}
	}
}
