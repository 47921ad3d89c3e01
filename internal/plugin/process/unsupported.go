// SPDX-License-Identifier: Apache-2.0

//go:build !linux && !darwin

package process

// Plugins rely on Unix sockets in private directories, process groups and inherited
// file descriptors. Other systems such as Windows are unsupported and would leak
// processes. This undefined name makes the build fail there with a readable message.
//
// A Windows port would need its own process runner and parent-death detection, and mutual TLS over
// loopback.
const _ = longshore_runs_on_Linux_and_macOS_only
