// SPDX-License-Identifier: Apache-2.0

package settlement

// DropsOverflow returns Options.DropsOverflow.
func (e *Executor) DropsOverflow() bool { return e.o.DropsOverflow }
