// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
)

// PanicError reports that a handler panicked or called runtime.Goexit. Middleware
// that recovers from panics should return one. [OnPanic] applies to any error that
// wraps a PanicError, unless it is wrapped in an explicit outcome such as [Drop].
type PanicError struct {
	Value any    // the panic value, or an error describing how the handler exited
	Stack string // the stack trace, if known
}

func newPanicError(value any) *PanicError {
	return &PanicError{Value: value, Stack: string(debug.Stack())}
}

// Error describes the panic value.
func (e *PanicError) Error() string {
	if err, ok := e.Value.(error); ok && errors.Is(err, dispatch.ErrExited) {
		return err.Error()
	}
	return fmt.Sprintf("handler panicked: %v", e.Value)
}

// Unwrap returns the panic value if it is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}
