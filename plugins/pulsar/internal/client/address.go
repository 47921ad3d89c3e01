// SPDX-License-Identifier: Apache-2.0

package client

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/plugins/internal/userinfo"
)

// The schemes of service URLs, and their default ports.
const (
	schemePlain = "pulsar"
	schemeTLS   = "pulsar+ssl"
	portPlain   = 6650
	portTLS     = 6651
)

// maxHosts is how many hosts a service URL may name.
const maxHosts = 64

// Address is a parsed service URL.
type Address struct {
	TLS   bool
	Hosts []string // each element has the form host:port
}

// AddressError says why a service URL cannot be used. It shows no user information.
type AddressError struct {
	Text   string // the URL with its login and query redacted
	Reason string
	Fix    string
}

// Error names the URL, the reason and what to write instead.
func (e *AddressError) Error() string {
	return fmt.Sprintf("url %q: %s; %s", e.Text, e.Reason, e.Fix)
}

// example is the fix to suggest for an invalid service URL.
const example = "write pulsar://host:6650, or pulsar+ssl://host:6651 for TLS"

// ParseURL parses pulsar://host:port or pulsar+ssl://host:port, without any I/O. The default ports are
// 6650 and 6651. Several hosts are separated by commas, as in pulsar://a:6650,b:6650. Any error is an
// *AddressError.
func ParseURL(text string) (Address, error) {
	refuse := func(reason, fix string) (Address, error) {
		return Address{}, &AddressError{Text: userinfo.Redact(text, schemePlain, schemeTLS, "http", "https"), Reason: reason, Fix: fix}
	}
	scheme, rest, found := strings.Cut(text, "://")
	if !found {
		return refuse("it has no scheme", example)
	}
	a := Address{TLS: strings.EqualFold(scheme, schemeTLS)}
	if !a.TLS && !strings.EqualFold(scheme, schemePlain) {
		return refuse(schemeReason(scheme), example)
	}
	rest = strings.TrimSuffix(rest, "/")
	switch {
	case strings.Contains(rest, "@"):
		return refuse("it contains user information", "remove it, and set token, or username and password")
	case strings.ContainsAny(rest, "/?#"):
		return refuse("it has a path, query or fragment", "remove it: pulsar://host:6650")
	}
	for _, part := range strings.Split(rest, ",") {
		host, reason, fix := a.parseHost(part)
		if reason != "" {
			return refuse(reason, fix)
		}
		a.Hosts = append(a.Hosts, host)
	}
	if len(a.Hosts) > maxHosts {
		return refuse(fmt.Sprintf("it names %d hosts, over the limit of %d", len(a.Hosts), maxHosts), "list fewer, or use a load balancer")
	}
	return a, nil
}

// schemeReason explains an unsupported scheme.
func schemeReason(scheme string) string {
	switch strings.ToLower(scheme) {
	case "http", "https":
		return scheme + " is for the admin API; connections use the binary protocol"
	case "":
		return "its scheme is empty"
	}
	if strings.ContainsAny(scheme, "@:") { // the "://" was part of a password, which must not be shown
		return "it has no scheme"
	}
	return fmt.Sprintf("the scheme %q is not supported", scheme)
}

// parseHost parses one host and its port. If the host is invalid, it returns a reason and a fix.
func (a *Address) parseHost(text string) (hostPort, reason, fix string) {
	host, port := text, ""
	bracketed := strings.HasPrefix(text, "[")
	if !bracketed && strings.Count(text, ":") > 1 {
		return "", "a host has more than one colon", "write an IPv6 address in brackets, as in pulsar://[::1]:6650, and commas between hosts"
	}
	if i := strings.LastIndexByte(text, ':'); i >= 0 && (!bracketed || text[i-1] == ']') {
		host, port = text[:i], text[i+1:]
		if port == "" {
			return "", "the port is missing after the colon", example
		}
	}
	if bracketed {
		if !strings.HasSuffix(host, "]") {
			return "", "a bracket is not closed", "write an IPv6 address in brackets: pulsar://[::1]:6650"
		}
		host = host[1 : len(host)-1]
	}
	switch ip, err := netip.ParseAddr(host); {
	case host == "":
		return "", "a host is missing", example
	case bracketed != (err == nil && ip.Is6()):
		return "", fmt.Sprintf("%q is not a host", host), "write a name or an IP, an IPv6 address in brackets: pulsar://[::1]:6650"
	case err != nil && (strings.ContainsAny(host, " \t\r\n\\<>^`{|}*%\":;[]") || !utf8.ValidString(host)):
		return "", fmt.Sprintf("%q is not a host", host), example
	}
	n := uint64(portPlain)
	if a.TLS {
		n = portTLS
	}
	if port != "" {
		var err error
		if n, err = strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return "", fmt.Sprintf("%q is not a port", port), "write a number from 1 to 65535, as in pulsar://host:6650"
		}
	}
	return net.JoinHostPort(host, strconv.FormatUint(n, 10)), "", ""
}

// String returns the service URL, with an explicit port for each host.
func (a Address) String() string { return a.scheme() + "://" + strings.Join(a.Hosts, ",") }

func (a Address) scheme() string {
	if a.TLS {
		return schemeTLS
	}
	return schemePlain
}
