// SPDX-License-Identifier: Apache-2.0

// Package handshake holds what a host and a plugin must agree on before their
// first call: the cookie, the version and the names of environment variables.
// docs/internals/protocol.md spells them out for plugins in other languages.
package handshake

import (
	"runtime"
	"strings"
)

const (
	// CookieKey is the environment variable that tells a plugin that a host started it.
	CookieKey = "LONGSHORE_PLUGIN"
	// CookieValue is the value that a host gives CookieKey.
	CookieValue = "6c6f6e6773686f7265"

	// Version is the protocol version. It corresponds to the proto package
	// longshore.transport.v1.
	Version = 1

	// PluginKey is the key of the only entry in go-plugin's PluginSet.
	PluginKey = "transport"
)

// Environment variables of a host and of a plugin.
const (
	// EnvVersions names the protocol versions that the host speaks, separated by
	// commas. The name is go-plugin's.
	EnvVersions = "PLUGIN_PROTOCOL_VERSIONS"

	// EnvSocketDir names the directory in which the plugin makes its socket. The
	// name is go-plugin's.
	EnvSocketDir = "PLUGIN_UNIX_SOCKET_DIR"

	// EnvRunDir names a generation's private directory. If the host dies, the plugin
	// removes the directory, retrying until it is gone.
	EnvRunDir = "LONGSHORE_RUN_DIR"

	// EnvStdio is "1" if descriptors 3 and 4 are the host's standard input and output.
	// Without it, a plugin must not use those descriptors.
	EnvStdio = "LONGSHORE_STDIO"

	// EnvStdioHandles replaces those descriptors on Windows. It holds the numbers of two inherited handles,
	// separated by a comma.
	EnvStdioHandles = "LONGSHORE_STDIO_HANDLES"

	// EnvReattach holds name=address pairs. For a named endpoint or transport, the host
	// dials the address instead of starting a plugin.
	EnvReattach = "LONGSHORE_REATTACH"

	// EnvPluginDir is where a host looks for plugins first.
	EnvPluginDir = "LONGSHORE_PLUGIN_DIR"
)

// Network returns the network on which a plugin listens. On Windows, go-plugin offers only a loopback port.
func Network() string {
	if runtime.GOOS == "windows" {
		return "tcp"
	}
	return "unix"
}

// MutualTLS reports whether host and plugin use mutual TLS, which keeps other users away from a port. A socket is in
// a private directory instead. There TLS would cost a quarter of the throughput and 20 ms per startup.
func MutualTLS() bool { return Network() == "tcp" }

// FilePrefix followed by the transport's name is the name of a plugin's program.
const FilePrefix = "longshore-transport-"

// ExeSuffix returns what follows a program's name in its file name: ".exe" on Windows, and nothing elsewhere.
func ExeSuffix() string {
	if runtime.GOOS == "windows" {
		return ".exe"
	}
	return ""
}

// FileName returns the file name of a transport's plugin on this system.
func FileName(transport string) string { return FilePrefix + transport + ExeSuffix() }

// TransportName returns the transport that a plugin's file name stands for. The name may lack its ExeSuffix.
func TransportName(file string) (transport string, ok bool) {
	return strings.CutPrefix(strings.TrimSuffix(file, ExeSuffix()), FilePrefix)
}

// RunDirPrefix followed by digits is the name of a generation's private directory.
// Hosts delete such directories of the same user once they are stale and unlocked.
const RunDirPrefix = "longshore-run-"

// The descriptors on which a plugin receives the host's standard input and output, if
// its endpoint is configured to use them.
const (
	StdinFD  = 3
	StdoutFD = 4
)
