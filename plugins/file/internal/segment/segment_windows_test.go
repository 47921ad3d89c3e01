// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"path/filepath"
	"strings"
	"testing"
)

// otherName returns another path to an existing file.
func otherName(_ *testing.T, path string) string { return strings.ToUpper(filepath.ToSlash(path)) }
