// SPDX-License-Identifier: Apache-2.0

package file

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// Limits on settings.
const (
	// beaconUnit is the number of bytes of which the beacon_interval setting must be a
	// multiple.
	beaconUnit = 1024
	// maxFileName is the maximum length of the file name. It leaves room for the suffixes
	// of rotated and auxiliary files within the usual 255-byte limit.
	maxFileName = 255 - len(".groups") - len(".000001")
)

// validateSettings runs the checks that the settings schema cannot express.
func validateSettings(s *settings.Settings) []core.Diagnostic {
	var problems []core.Diagnostic
	add := func(path, fix, format string, args ...any) {
		problems = append(problems, core.Diagnostic{Path: path, Message: fmt.Sprintf(format, args...), Fix: fix})
	}
	base := filepath.Base(s.Path)
	switch nameErr := osfile.CheckName(base); {
	case strings.ContainsRune(s.Path, 0):
		add("path", "remove the NUL byte", "%q is not a valid path", s.Path)
	case strings.HasSuffix(filepath.ToSlash(s.Path), "/"), base == ".", base == "..":
		add("path", "add the name of the file, as in orders.ss", "%q is a directory", s.Path)
	case nameErr != nil:
		add("path", "use another name, such as orders.ss", "%q %v", base, nameErr)
	case len(base) > maxFileName:
		add("path", fmt.Sprintf("use at most %d bytes", maxFileName), "the file name has %d bytes", len(base))
	}
	if strings.ContainsRune(s.Groups, 0) {
		add("groups", "remove the NUL byte", "%q is not a valid path", s.Groups)
	}
	if i := s.BeaconInterval; i <= 0 || i%beaconUnit != 0 || i > math.MaxUint32 {
		add("beacon_interval", fmt.Sprintf("use a positive multiple of %d, such as 1048576", beaconUnit), "%d is not a multiple of %d between %d and %d",
			i, beaconUnit, beaconUnit, int64(math.MaxUint32/beaconUnit*beaconUnit))
	}
	if s.Rotate.Keep > 0 && s.Rotate.Bytes == 0 && s.Rotate.Age == 0 {
		add("rotate.keep", "set rotate.bytes or rotate.age too", "has no effect without rotation")
	}
	return problems
}
