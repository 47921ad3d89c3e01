// SPDX-License-Identifier: Apache-2.0

package client

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// Address is a broker's address, without credentials.
type Address struct {
	TLS  bool
	Host string // a name, or an IP address without brackets
	Port uint16
	Path string // set only for WebSocket
}

// Credentials are the user information of a URL.
type Credentials struct {
	Username string
	Password core.Secret
	Given    bool // the URL has user information, even if it is empty
}

// schemes holds the defaults of each URL scheme.
var schemes = map[string]Address{
	"mqtt":  {Port: 1883},
	"tcp":   {Port: 1883},
	"mqtts": {Port: 8883, TLS: true},
	"ssl":   {Port: 8883, TLS: true},
	"tls":   {Port: 8883, TLS: true},
	"ws":    {Port: 80, Path: "/mqtt"},
	"wss":   {Port: 443, Path: "/mqtt", TLS: true},
}

const urlExample = "write mqtt://host:1883, mqtts://host:8883, ws://host/mqtt or wss://host/mqtt"

// ParseURLs parses a comma-separated list of broker URLs. Only the first may have credentials.
// Unlike the errors of net/url, the returned diagnostic never contains the credentials.
func ParseURLs(text string) ([]Address, Credentials, *core.Diagnostic) {
	var user Credentials
	// Cutting at the last @ also hides a password that is not properly encoded.
	if at := strings.LastIndexByte(text, '@'); at >= 0 {
		scheme, info, ok := strings.Cut(text[:at], "://")
		if !ok || strings.ContainsAny(scheme, ":@") {
			return nil, user, &core.Diagnostic{Message: "no scheme", Fix: urlExample}
		}
		var reason string
		user, reason = parseUser(info)
		if reason != "" {
			return nil, user, &core.Diagnostic{Message: reason, Fix: "put credentials in the first URL only, with %40 for @, %2F for / and %25 for %"}
		}
		text = scheme + "://" + text[at+1:]
	}
	if strings.ContainsAny(text, "?#") { // the error omits the URL, whose query may hold a token
		return nil, Credentials{}, &core.Diagnostic{Message: "a query or fragment is not supported", Fix: "remove it, and pass tokens in username or password"}
	}
	var all []Address
	for one := range strings.SplitSeq(text, ",") {
		one = strings.TrimSpace(one)
		a, reason := parseAddress(one)
		if reason != "" {
			return nil, Credentials{}, &core.Diagnostic{Message: fault.DisplayName(one) + ": " + reason, Fix: urlExample}
		}
		all = append(all, a)
		if a.TLS != all[0].TLS {
			return nil, Credentials{}, &core.Diagnostic{Message: "mixes URLs with and without TLS", Fix: "use TLS for all of them, so that failover cannot expose credentials"}
		}
	}
	return all, user, nil
}

func parseAddress(text string) (a Address, reason string) {
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok {
		return a, "no scheme"
	}
	if a, ok = schemes[strings.ToLower(scheme)]; !ok {
		return a, fmt.Sprintf("unsupported scheme %q", scheme)
	}
	hostPort, path, hasPath := strings.Cut(rest, "/")
	switch {
	case a.Path == "" && path != "":
		return a, "only WebSocket URLs have a path"
	case a.Path != "" && hasPath:
		a.Path = "/" + path
		if _, err := url.ParseRequestURI(a.Path); err != nil {
			return a, "invalid path"
		}
	}
	if !strings.Contains(hostPort, ":") || strings.HasSuffix(hostPort, "]") {
		hostPort = fmt.Sprint(hostPort, ":", a.Port)
	}
	name, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		return a, "invalid host (IPv6 addresses need brackets)"
	}
	ip, _ := netip.ParseAddr(name)
	number, err := strconv.ParseUint(port, 10, 16)
	switch {
	case name == "":
		return a, "the host is missing"
	case strings.HasPrefix(hostPort, "[") != ip.Is6(),
		!ip.IsValid() && (strings.ContainsAny(name, " \t\r\n\\<>^`{|}*%\"") || !utf8.ValidString(name)):
		return a, fmt.Sprintf("invalid host %q", name)
	case err != nil || number == 0:
		return a, fmt.Sprintf("invalid port %q (must be 1 to 65535)", port)
	}
	a.Host, a.Port = name, uint16(number)
	return a, ""
}

func parseUser(text string) (c Credentials, reason string) {
	user, password, _ := strings.Cut(text, ":")
	user, userErr := url.PathUnescape(user)
	password, passwordErr := url.PathUnescape(password)
	switch {
	case strings.ContainsAny(text, "/?#@"):
		return c, "the credentials are misplaced or not percent-encoded"
	case userErr != nil || passwordErr != nil:
		return c, "the credentials contain a stray percent sign"
	case !utf8.ValidString(user) || strings.Contains(user, "\x00"):
		return c, "the user name is not UTF-8, or has a null character"
	case max(len(user), len(password)) > packet.MaxString:
		return c, fmt.Sprintf("the user name or password exceeds %d bytes", packet.MaxString)
	}
	return Credentials{Username: user, Password: core.NewSecret(password), Given: true}, ""
}

// String returns the address as a URL.
func (a Address) String() string { return a.scheme() + "://" + a.hostPort() + a.Path }

func (a Address) scheme() string {
	scheme := "mqtt"
	if a.Path != "" {
		scheme = "ws"
	}
	if a.TLS {
		scheme += "s"
	}
	return scheme
}

func (a Address) hostPort() string { return net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port))) }
