// SPDX-License-Identifier: Apache-2.0

package client

import (
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
)

const (
	library    = "github.com/apache/pulsar-client-go"
	fixVersion = "build the plugin with the version of pulsar-client-go in longshore's go.mod"
)

// testedVersions are the library versions whose log lines observer and guard are known to
// match, and whose private fields sockets reads on Windows. Before adding one, run the integration
// tests, and look in its consumer_partition.go for new calls of AckID and discardCorruptedMessage.
var testedVersions = []string{"v0.22.0"}

// checkVersion warns unless the binary was built with a tested version of the library. info may be nil.
func checkVersion(log *slog.Logger, info *debug.BuildInfo) {
	if linked := linkedVersion(info); !slices.Contains(testedVersions, linked) {
		log.Warn("this version of pulsar-client-go is untested; outages and lost messages may go unnoticed",
			"linked", linked, "tested", strings.Join(testedVersions, ", "), "fix", fixVersion)
	}
}

// linkedVersion returns the library's version. If a fork or directory replaces the library, the result
// starts with its path.
func linkedVersion(info *debug.BuildInfo) string {
	if info == nil {
		return "unknown"
	}
	for _, m := range info.Deps {
		switch {
		case m.Path != library:
		case m.Replace == nil:
			return m.Version
		case m.Replace.Path == library:
			return m.Replace.Version
		default:
			return strings.TrimSpace(m.Replace.Path + " " + m.Replace.Version)
		}
	}
	return "unknown"
}
