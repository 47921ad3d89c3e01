// SPDX-License-Identifier: Apache-2.0

package coalesce

import "time"

// sleep uses the runtime's high-resolution timer. Windows has no finer one.
func sleep(d time.Duration) { time.Sleep(d) }
