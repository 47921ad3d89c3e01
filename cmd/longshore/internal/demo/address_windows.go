// SPDX-License-Identifier: Apache-2.0

package demo

// queueAddress returns a free loopback port, because the ZeroMQ plugin has no ipc:// on Windows.
func queueAddress(string) string { return "tcp://127.0.0.1:0" }
