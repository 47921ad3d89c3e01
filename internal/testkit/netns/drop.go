// SPDX-License-Identifier: Apache-2.0

package netns

import (
	"fmt"
	"strings"
	"testing"
)

// Traffic selects packets between a host and a server.
type Traffic int

const (
	// Both is all packets, in both directions.
	Both Traffic = iota
	// Outgoing is the packets to the server.
	Outgoing
	// Incoming is the packets from the server.
	Incoming
	// Existing is all packets of the connections that are open now, as when a firewall forgets them.
	Existing
)

// Drop silently drops TCP packets between the host and the server on a port, until heal is called.
func (h *Host) Drop(tb testing.TB, traffic Traffic, port int) (heal func()) {
	tb.Helper()
	clientPorts := "1-65535"
	if traffic == Existing {
		clientPorts = strings.Join(h.connections(tb, port), ",")
	}
	var removals []func()
	if traffic != Incoming {
		match := fmt.Sprintf("ip saddr %s tcp sport { %s } tcp dport %d", h.address, clientPorts, port)
		removals = append(removals, h.servers.dropInput(tb, match))
	}
	if traffic != Outgoing {
		match := fmt.Sprintf("tcp sport %d tcp dport { %s }", port, clientPorts)
		removals = append(removals, h.dropInput(tb, match))
	}
	return func() {
		for _, remove := range removals {
			remove()
		}
	}
}

// dropInput drops packets as they arrive. If the sender dropped them, its TCP stack would notice.
func (h *Host) dropInput(tb testing.TB, match string) (remove func()) {
	tb.Helper()
	table := fmt.Sprint("cut", h.servers.lastID.Add(1))
	h.run(tb, "nft 'table ip %s { chain arrivals { type filter hook input priority 0; %s drop; }; }'", table, match)
	return func() { h.run(tb, "nft delete table ip %s", table) }
}

// connections returns the local ports of the host's connections to a server's port.
func (h *Host) connections(tb testing.TB, port int) (ports []string) {
	tb.Helper()
	const localColumn = 2
	for line := range strings.Lines(h.run(tb, "ss -4 --tcp --numeric --no-header state established dport = :%d", port)) {
		_, local, _ := strings.Cut(strings.Fields(line)[localColumn], ":")
		ports = append(ports, local)
	}
	if len(ports) == 0 {
		tb.Fatalf("there is no connection to port %d to drop", port)
	}
	return ports
}
