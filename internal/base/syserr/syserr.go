// SPDX-License-Identifier: Apache-2.0

// Package syserr matches system errors by their Unix names on every system. On Windows, constants such as
// syscall.ECONNRESET compile, but the system never returns them.
package syserr

import (
	"errors"
	"slices"
	"syscall"
)

// Is reports whether err is one of the named errors, or this system's equivalent of one.
func Is(err error, names ...syscall.Errno) bool {
	is := func(code syscall.Errno) bool { return errors.Is(err, code) }
	return slices.ContainsFunc(names, func(name syscall.Errno) bool {
		return is(name) || slices.ContainsFunc(equivalents(name), is)
	})
}
