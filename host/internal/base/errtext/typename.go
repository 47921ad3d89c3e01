// SPDX-License-Identifier: Apache-2.0

package errtext

import "fmt"

// wrapperTypes are the generic error types, whose names do not describe the failure.
var wrapperTypes = map[string]bool{
	"*fmt.wrapError": true, "*fmt.wrapErrors": true, "*errors.joinError": true, "*errors.errorString": true,
	"*host.outcomeError": true, "*host.soundError": true,
}

// TypeName returns the outermost type in err's chain that is not a generic wrapper, or
// err's own type if there is none.
func TypeName(err error) string {
	if specific := specificType(err); specific != "" {
		return specific
	}
	return fmt.Sprintf("%T", err)
}

// specificType unwraps only wrapperTypes, so it never runs user code.
func specificType(err error) string {
	if err == nil {
		return ""
	}
	name := fmt.Sprintf("%T", err)
	if !wrapperTypes[name] {
		return name
	}
	switch e := err.(type) { //nolint:errorlint // this inspects err itself, not its chain
	case interface{ Unwrap() error }:
		return specificType(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			if specific := specificType(inner); specific != "" {
				return specific
			}
		}
	}
	return ""
}
