// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// The supported address schemes.
const (
	TCP = "tcp"
	IPC = "ipc"
)

// wildcard is ZeroMQ's notation for all interfaces or any port.
const wildcard = "*"

// Address is a validated address to bind or connect to. The zero value is not valid.
type Address struct {
	Network string // TCP or IPC
	Host    string // tcp only: a name, an IP without brackets, or "" for all interfaces
	Port    uint16 // tcp only: 0 lets the system choose
	Path    string // ipc only: the socket file
}

// AddressError says why an address cannot be used.
type AddressError struct {
	Text   string // the address as the user wrote it
	Reason string
	Fix    string
}

// Error names the address, the reason and what to write instead.
func (e *AddressError) Error() string {
	return fmt.Sprintf("address %q: %s; %s", e.Text, e.Reason, e.Fix)
}

// ParseAddress parses tcp://host:port or ipc://path, without any I/O. If bind is true,
// the host may be * for all interfaces, and the port may be 0 or * to let the system
// choose. Any error is an *AddressError.
func ParseAddress(text string, bind bool) (Address, error) {
	network, rest, found := strings.Cut(text, "://")
	switch {
	case found && network == TCP:
		return parseTCP(text, rest, bind)
	case found && network == IPC:
		return parseIPC(text, rest)
	case found:
		return Address{}, &AddressError{Text: text, Reason: fmt.Sprintf("%s is not supported, only tcp and ipc are", network), Fix: "write tcp://host:port or ipc:///path"}
	}
	return Address{}, &AddressError{Text: text, Reason: "the scheme is missing; tcp and ipc are supported", Fix: "write tcp://host:port or ipc:///path"}
}

func parseTCP(text, rest string, bind bool) (Address, error) {
	refuse := func(reason, fix string) (Address, error) {
		return Address{}, &AddressError{Text: text, Reason: reason, Fix: fix}
	}
	if strings.ContainsRune(rest, ';') {
		return refuse("a source address is not supported", "write only the peer's address, as in tcp://host:5555")
	}
	host, port, err := net.SplitHostPort(rest)
	if err != nil {
		return refuse("it is not of the form host:port", "write tcp://host:port, with IPv6 addresses in brackets: tcp://[::1]:5555")
	}
	number, reason := parsePort(port, bind)
	if reason != "" {
		return refuse(reason, "write a number from 1 to 65535, as in tcp://host:5555")
	}
	switch {
	case host == "":
		return refuse("the host is missing", "write tcp://host:port; to bind, * stands for all interfaces")
	case host == wildcard && !bind:
		return refuse("cannot connect to *", "write the host that listens, as in tcp://127.0.0.1:5555")
	case host == wildcard:
		host = ""
	case !isHost(host):
		return refuse(fmt.Sprintf("invalid host %q", host), "write a name, an IP or, to bind, *")
	}
	return Address{Network: TCP, Host: host, Port: number}, nil
}

// parsePort returns the port number, or the reason why it is invalid.
func parsePort(port string, bind bool) (uint16, string) {
	if port == wildcard {
		port = "0"
	}
	n, err := strconv.ParseUint(port, 10, 16)
	switch {
	case err != nil:
		return 0, fmt.Sprintf("invalid port %q", port)
	case n == 0 && !bind:
		return 0, "connect needs a fixed port"
	}
	return uint16(n), ""
}

// isHost reports whether host is an IP address or a plausible name. It leaves non-ASCII
// names for the resolver to judge.
func isHost(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	return !strings.ContainsAny(host, " \t\r\n/\\@?#*:[]")
}

// String formats the address in ZeroMQ notation, with * for all interfaces.
func (a Address) String() string {
	switch {
	case a.Network == IPC:
		return IPC + "://" + a.Path
	case a.Host == "":
		return TCP + "://" + wildcard + ":" + strconv.Itoa(int(a.Port))
	}
	return TCP + "://" + net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port)))
}

// netArgs returns the network and address in the form that package net expects.
func (a Address) netArgs() (network, address string) {
	if a.Network == IPC {
		return "unix", a.Path
	}
	return "tcp", net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port)))
}
