// SPDX-License-Identifier: Apache-2.0

package install

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// wrapper returns a working plugin whose bytes depend on version.
func wrapper(t *testing.T, version string) string { return filetest.Text(t, filePlugin(t)) + version }
