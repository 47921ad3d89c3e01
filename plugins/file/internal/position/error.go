// SPDX-License-Identifier: Apache-2.0

package position

import (
	"fmt"
	"io/fs"
	"strings"
)

// LockedError reports that another reader holds the group's position.
type LockedError struct {
	Path        string // position file
	Group, Name string
	Holder      string // "pid owner" of the other reader, or "" if unknown
}

func (e *LockedError) Error() string {
	pid, owner, ok := strings.Cut(e.Holder, " ")
	if !ok {
		return fmt.Sprintf("the group's position %s is held by another process", e.Path)
	}
	return fmt.Sprintf("the group's position %s is held by %s, process %s", e.Path, owner, pid)
}

// CorruptError reports a position file that is damaged, or belongs to another group or
// subscription.
type CorruptError struct {
	Path   string
	Reason string
	Fix    string // advice for the user
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("the group's position %s cannot be used: %s", e.Path, e.Reason)
}

func corruptError(path, reason string) *CorruptError {
	return &CorruptError{Path: path, Reason: reason, Fix: "remove it to reset the group"}
}

// NameError reports an invalid group or subscription name.
type NameError struct {
	Field, Value string // Field is "group" or "name", and Value is the invalid string
	Reason       string
}

func (e *NameError) Error() string {
	return fmt.Sprintf("%s %q %s", e.Field, e.Value, e.Reason)
}

// ioError wraps a failed file operation without repeating the path.
func ioError(op, path string, err error) error {
	if e, ok := err.(*fs.PathError); ok { //nolint:errorlint // unwrapping further would drop context
		err = e.Err
	}
	return fmt.Errorf("%s position %s: %w", op, path, err)
}
