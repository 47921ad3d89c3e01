// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/app/serve"
)

// withoutNotifySocket removes systemd's socket from a handler's environment. Servers such as
// Gunicorn would otherwise report their own startup and shutdown as the service's.
func withoutNotifySocket(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(v string) bool {
		return strings.HasPrefix(v, serve.NotifySocketVariable+"=")
	})
}
