// SPDX-License-Identifier: Apache-2.0

package file

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/internal/streamkey"
)

// Advice for invalid names.
const (
	keyFix         = streamkey.Fix
	patternFix     = keyFix + "; a trailing * matches all keys with that prefix"
	reservedKeyFix = "use another key"
)

// checkKey validates a destination name. It returns empty strings if the name is valid.
func checkKey(name string) (message, fix string) {
	switch {
	case !format.ValidKey(name):
		return quoteName(name) + " is not a valid stream key", keyFix
	case name == format.PrimeKey || name == format.EndKey:
		return name + " is reserved by the file format", reservedKeyFix
	}
	return "", ""
}

// checkPattern is like checkKey for a subscription name, which can be a pattern.
func checkPattern(name string) (message, fix string) {
	prefix, pattern := strings.CutSuffix(name, "*")
	switch {
	case !pattern:
		message, fix = checkKey(name)
		if fix == keyFix {
			fix = patternFix
		}
		return message, fix
	case prefix != "" && !format.ValidKey(prefix):
		return quoteName(name) + " is not a valid stream key pattern", patternFix
	}
	return "", ""
}

// isExactKey reports whether a valid subscription name is a single key, not a pattern.
func isExactKey(name string) bool { return !strings.HasSuffix(name, "*") }

// matchesKey reports whether a subscription reads key. name is the subscription's key
// or pattern, and must be valid.
func matchesKey(name, key string) bool {
	if prefix, pattern := strings.CutSuffix(name, "*"); pattern {
		return strings.HasPrefix(key, prefix) && key != format.PrimeKey && key != format.EndKey
	}
	return name == key
}

// quoteName quotes a name for an error message, truncating a long one.
func quoteName(name string) string {
	const limit = 300
	if len(name) > limit {
		return fmt.Sprintf("%q... (%d bytes)", name[:limit], len(name))
	}
	return strconv.Quote(name)
}

// keyFault returns the fault for an invalid key or pattern.
func keyFault(op, message, fix string) *core.Fault {
	return &core.Fault{
		Code:        core.FaultInvalid,
		Message:     op,
		Diagnostics: []core.Diagnostic{{Path: "name", Message: message, Fix: fix}},
	}
}
