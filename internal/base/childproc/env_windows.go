// SPDX-License-Identifier: Apache-2.0

package childproc

import "strings"

// EnvKey returns the form in which this system compares the names of environment variables.
func EnvKey(name string) string { return strings.ToUpper(name) }
