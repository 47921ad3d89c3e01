// SPDX-License-Identifier: Apache-2.0

package host

import "github.com/longshore-go/longshore/host/internal/shared"

// sharedStore returns nil unless replicas share the journal.
func (o *options) sharedStore() shared.Store {
	if j, ok := o.journal.(shared.Journal); ok {
		return j.Shared()
	}
	return nil
}
