// SPDX-License-Identifier: Apache-2.0

package shared

import "errors"

// ErrPoolFull marks an ErrUnavailable that came from waiting for a free connection, and not for
// the database.
var ErrPoolFull = errors.New("no connection of the pool is free")
