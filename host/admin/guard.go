// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// contentSecurityPolicy allows only the console's own files. Trusted Types makes the browser
// reject any attempt to parse a string as HTML.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// tokenHeader carries the token when a proxy's Basic authentication needs the Authorization header.
const tokenHeader = "Longshore-Token"

var (
	validToken = regexp.MustCompile(`^[!-~]{16,}$`)
	validHost  = regexp.MustCompile(`^[\w.-]+$`)
)

// guard decides who may use a route.
type guard struct {
	token, readToken string
	hosts            []string // in lower case
}

// readOnlyKey marks the context of a request that used the read-only token.
type readOnlyKey struct{}

func newGuard(o Options) (*guard, error) {
	const rule = "use at least 16 printable ASCII characters and no spaces"
	switch {
	case o.Token != "" && !validToken.MatchString(o.Token):
		return nil, errors.New("invalid admin token: " + rule)
	case o.ReadToken != "" && !validToken.MatchString(o.ReadToken):
		return nil, errors.New("invalid read-only admin token: " + rule)
	case o.ReadToken != "" && o.ReadToken == o.Token:
		return nil, errors.New("the read-only admin token equals the full one: use a different token")
	}
	g := &guard{token: o.Token, readToken: o.ReadToken, hosts: []string{"localhost"}}
	for _, name := range o.Hosts {
		if !validHost.MatchString(name) {
			return nil, fmt.Errorf("invalid admin host %q: use a DNS name without a scheme or port", name)
		}
		g.hosts = append(g.hosts, strings.ToLower(name))
	}
	return g, nil
}

// checkHost stops DNS rebinding, in which a web page points its own domain at this server.
func (g *guard) checkHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.ToLower((&url.URL{Host: r.Host}).Hostname())
		// Some load balancers send no Host header. Browsers always do.
		if _, err := netip.ParseAddr(name); err != nil && name != "" && !slices.Contains(g.hosts, name) {
			writeError(w, errorf(http.StatusForbidden, "host %q is not allowed: use an IP address, or add it with --admin-host (Options.Hosts in Go)", name))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// protectProbe wraps a health or metrics route. It checks the Host header only on
// loopback connections, because monitoring systems use DNS names that the service
// cannot know.
func (g *guard) protectProbe(next http.Handler) http.Handler {
	checked := g.checkHost(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok && local.IP.IsLoopback() {
			checked.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// authorize requires a token. The token is never sent as a cookie, because
// browsers send cookies to every port of a host. The read-only token is limited by method,
// so a new route that changes something needs no check of its own.
func (g *guard) authorize(next http.Handler) http.Handler {
	origins := http.NewCrossOriginProtection()
	return g.ifEnabled(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case origins.Check(r) != nil:
			writeError(w, errorf(http.StatusForbidden, "cross-origin requests are not allowed: use the console on this server; a proxy must pass on the Host header, with its port"))
		case hasToken(r, g.token):
			next.ServeHTTP(w, r)
		case !hasToken(r, g.readToken):
			askForToken(w, r)
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
			next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), readOnlyKey{}, true)))
		default:
			writeError(w, errorf(http.StatusForbidden, "this token is read-only: use the full admin token"))
		}
	}))
}

// ifEnabled refuses every request if the service has no token.
func (g *guard) ifEnabled(next http.Handler) http.Handler {
	if g.token != "" || g.readToken != "" {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		writeError(w, errorf(http.StatusForbidden, "the API is disabled, and the console with it: start the service with LONGSHORE_ADMIN_TOKEN (Options.Token in Go)"))
	})
}

// hasToken checks both token headers, because a proxy may add its own token next to the client's.
func hasToken(r *http.Request, want string) bool {
	matches := func(token string) bool {
		return want != "" && subtle.ConstantTimeCompare([]byte(token), []byte(want)) == 1
	}
	scheme, bearer, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return matches(r.Header.Get(tokenHeader)) || strings.EqualFold(scheme, "Bearer") && matches(bearer)
}

// askForToken refuses a missing or wrong token. A client that uses tokenHeader gets 403, because
// 401 makes a browser forget the password that it has sent to a proxy. The WWW-Authenticate header
// distinguishes this 403 from other ones.
func askForToken(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="longshore"`)
	if len(r.Header.Values(tokenHeader)) > 0 {
		writeError(w, errorf(http.StatusForbidden, "missing or wrong token: use the service's admin token"))
		return
	}
	writeError(w, errorf(http.StatusUnauthorized, "missing or wrong bearer token: use the service's admin token"))
}

func secureHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}
