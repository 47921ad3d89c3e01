// SPDX-License-Identifier: Apache-2.0

package stored

import "errors"

// The errors of a copy, a local retry and a dead letter that fail their checksum.
var (
	ErrDamaged       = errors.New("the stored message is damaged and cannot be published: cancel this entry")
	ErrDamagedLocal  = errors.New("the stored message is damaged and cannot be retried: cancel this entry")
	ErrDamagedLetter = errors.New("the stored message is damaged and cannot be replayed: delete this dead letter")
)
