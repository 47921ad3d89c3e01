// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/text/redact"
)

const defaultUserHeader = "X-Forwarded-User"

var validHeaderName = regexp.MustCompile(`^[\w-]+$`)

// loginProxy reads the user's name from a header set by a trusted reverse proxy.
type loginProxy struct {
	trusted []netip.Prefix
	header  string
}

// userKey is the context key for the name of the user who sent a request.
type userKey struct{}

func newLoginProxy(o Options) (*loginProxy, error) {
	p := &loginProxy{header: cmp.Or(o.UserHeader, defaultUserHeader)}
	switch {
	case o.UserHeader != "" && len(o.Proxies) == 0:
		return nil, errors.New("the admin user header would be ignored: add the proxy's address with --admin-proxy (Options.Proxies in Go)")
	case !validHeaderName.MatchString(p.header):
		return nil, fmt.Errorf("invalid admin user header %q: use a name such as %s", p.header, defaultUserHeader)
	case redact.Header(p.header):
		return nil, fmt.Errorf("the admin user header %q may hold credentials, which would be logged: use a name such as %s", p.header, defaultUserHeader)
	}
	for _, text := range o.Proxies {
		prefix, ok := parsePrefix(text)
		if !ok {
			return nil, fmt.Errorf("invalid admin proxy %q: use an IP address or a prefix such as 10.1.0.0/16, without a port or zone", text)
		}
		p.trusted = append(p.trusted, prefix)
	}
	return p, nil
}

// parsePrefix parses a CIDR prefix. It treats a plain IP address as a single-address prefix.
func parsePrefix(text string) (netip.Prefix, bool) {
	if address, err := netip.ParseAddr(text); err == nil {
		text = fmt.Sprintf("%s/%d", text, address.BitLen())
	}
	prefix, err := netip.ParsePrefix(text)
	if address := prefix.Addr(); address.Is4In6() {
		const mappingBits = 96
		prefix = netip.PrefixFrom(address.Unmap(), prefix.Bits()-mappingBits)
	}
	return prefix, err == nil && prefix.IsValid()
}

// identify records the user that a trusted proxy has named; see [userOf].
func (p *loginProxy) identify(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch names := r.Header.Values(p.header); {
		case len(names) == 0 || !p.trusts(r):
			next.ServeHTTP(w, r)
		case len(names) > 1: // one of the values may have been forged by the client
			writeError(w, errorf(http.StatusBadRequest, "the request names %d users: make the proxy replace the %s header instead of adding to it", len(names), p.header))
		default:
			name := strings.TrimSpace(errtext.OneLine(names[0], errtext.Short))
			next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), userKey{}, name)))
		}
	})
}

// trusts reports whether the peer is a trusted proxy. It ignores X-Forwarded-For, which a client can forge.
func (p *loginProxy) trusts(r *http.Request) bool {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	address := peer.Addr().WithZone("").Unmap()
	return err == nil && slices.ContainsFunc(p.trusted, func(prefix netip.Prefix) bool { return prefix.Contains(address) })
}

// userOf returns the name of the person who has sent r, or "" if it is unknown.
func userOf(r *http.Request) string {
	name, _ := r.Context().Value(userKey{}).(string)
	return name
}
