// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Owns reports whether the process has an IPv4 TCP socket with the port of a local address.
// It reads /proc, so it fails on other systems than Linux.
func (p *Process) Owns(local net.Addr) (bool, error) {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return false, fmt.Errorf("find the owner of a socket: %w; use Linux", err)
	}
	const addressColumn, inodeColumn = 1, 9
	port := fmt.Sprintf(":%04X", local.(*net.TCPAddr).Port)
	var sockets []string
	for line := range strings.Lines(string(table)) {
		columns := strings.Fields(line)
		if len(columns) > inodeColumn && strings.HasSuffix(columns[addressColumn], port) {
			sockets = append(sockets, "socket:["+columns[inodeColumn]+"]")
		}
	}
	descriptors, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.cmd.Process.Pid))
	return slices.ContainsFunc(descriptors, func(path string) bool {
		target, _ := os.Readlink(path) // fails if the descriptor was just closed
		return slices.Contains(sockets, target)
	}), err
}
