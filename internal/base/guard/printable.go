// SPDX-License-Identifier: Apache-2.0

package guard

import "fmt"

// unprintableError wraps an error whose Error method panics.
type unprintableError struct {
	error
	text string
}

func (e *unprintableError) Error() string { return e.text }

// Unwrap returns the error itself, for errors.Is and errors.As.
func (e *unprintableError) Unwrap() error { return e.error }

// Printable returns err, or a safe wrapper if its Error method panics, for example on a
// nil pointer. The engine and loggers call Error without recovering from panics.
func Printable(err error) error {
	if err == nil || Call(func() { _ = err.Error() }) == nil {
		return err
	}
	// fmt recovers from the panic, and prints a nil pointer as <nil>.
	return &unprintableError{err, fmt.Sprintf("%T whose Error method panicked: %v", err, err)}
}
