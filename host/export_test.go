// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"os"
)

// RunUntil is like RunUntilSignal, but reads signals from caught.
func (h *Host) RunUntil(ctx context.Context, caught <-chan os.Signal) error {
	return h.runUntil(ctx, caught)
}
