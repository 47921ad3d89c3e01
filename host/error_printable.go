// SPDX-License-Identifier: Apache-2.0

package host

import "fmt"

// unprintableError wraps an error whose Error method panics.
type unprintableError struct {
	error
	text string
}

func (e *unprintableError) Error() string { return e.text }

// Unwrap returns the error itself, for errors.Is and errors.As.
func (e *unprintableError) Unwrap() error { return e.error }

// printable returns err, or a safe wrapper if its Error method panics, for example on a
// nil pointer. The engine and loggers call Error without recovering from panics.
func printable(err error) (out error) {
	if err == nil {
		return nil
	}
	defer func() {
		if v := recover(); v != nil {
			// fmt recovers from the panic, and prints a nil pointer as <nil>.
			out = &unprintableError{err, fmt.Sprintf("%T whose Error method panicked: %v", err, err)}
		}
	}()
	_ = err.Error()
	return err
}
