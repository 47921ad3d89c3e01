// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"errors"
	"fmt"
	"io/fs"
)

// ErrNotFound is journal.ErrNotFound.
var ErrNotFound = errors.New("no such entry")

// The errors of a copy, a local retry and a dead letter that fail their checksum.
var (
	ErrDamaged       = errors.New("the stored message is damaged and cannot be published: cancel this entry")
	ErrDamagedLocal  = errors.New("the stored message is damaged and cannot be retried: cancel this entry")
	ErrDamagedLetter = errors.New("the stored message is damaged and cannot be replayed: delete this dead letter")
)

// Invalid returns an error for a mistake in a request. It matches fs.ErrInvalid, without the text of
// that error.
func Invalid(format string, args ...any) error { return invalidError(fmt.Sprintf(format, args...)) }

type invalidError string

func (e invalidError) Error() string { return string(e) }
func (invalidError) Unwrap() error   { return fs.ErrInvalid }
