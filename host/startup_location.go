// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"path"
	"runtime"
)

// location is a source location, such as "dir/file.go:12".
type location string

// caller returns the location of the user's call, two frames up the stack.
func caller() location {
	_, file, line, ok := runtime.Caller(2)
	if !ok {
		return "unknown location"
	}
	folder := path.Base(path.Dir(file))
	return location(fmt.Sprintf("%s/%s:%d", folder, path.Base(file), line))
}
