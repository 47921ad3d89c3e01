// SPDX-License-Identifier: Apache-2.0

package endpoint

import "errors"

// PolicyError reports that a subscription's rules need capabilities that its source lacks. It fails startup.
// After startup it stops only that subscription, until the source has those capabilities again.
type PolicyError struct {
	Reason string
	Err    error
}

func (e *PolicyError) Error() string { return e.Reason }

func (e *PolicyError) Unwrap() error { return e.Err }

func isPolicyError(err error) bool {
	_, ok := errors.AsType[*PolicyError](err)
	return ok
}
