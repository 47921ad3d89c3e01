// SPDX-License-Identifier: Apache-2.0

//go:build unix

package childproc

// EnvKey returns the form in which this system compares the names of environment variables.
func EnvKey(name string) string { return name }
