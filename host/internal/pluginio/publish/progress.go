// SPDX-License-Identifier: Apache-2.0

package publish

import "github.com/longshore-go/longshore/core"

// Fault returns why the latest try failed, or nil.
func (t *Task) Fault() *core.Fault {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.outcome.Fault
}
