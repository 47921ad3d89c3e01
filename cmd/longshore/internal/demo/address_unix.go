// SPDX-License-Identifier: Apache-2.0

//go:build unix

package demo

import "path/filepath"

// queueAddress returns a ZeroMQ address in dir, which other users cannot reach.
func queueAddress(dir string) string { return "ipc://" + filepath.Join(dir, "queue") }
