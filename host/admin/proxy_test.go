// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
)

func (f *fixture) trust(header string, proxies ...string) {
	f.options.UserHeader, f.options.Proxies = header, proxies
	var err error
	f.handler, err = New(f.host, f.options)
	must(f.t, err)
}

func TestOnlyATrustedPeerNamesTheUser(t *testing.T) {
	f := newFixture(t)
	for _, tt := range []struct{ proxy, peer, sent, want string }{
		{"192.0.2.1", "192.0.2.1:1", "ada", "ada"},
		{"192.0.2.1", "192.0.2.2:1", "ada", ""},
		{"192.0.2.9/24", "[::ffff:192.0.2.2]:1", "ada", "ada"},
		{"::ffff:192.0.2.1", "192.0.2.1:1", "ada", "ada"},
		{"::ffff:192.0.2.0/120", "192.0.3.1:1", "ada", ""},
		{"fe80::/10", "[fe80::1%eth0]:1", "ada", "ada"},
		{"0.0.0.0/0", "@", "ada", ""},
		{"192.0.2.1", "192.0.2.1:1", "a\tb\x1b\xff", "a b \uFFFD"},
		{"192.0.2.1", "192.0.2.1:1", strings.Repeat("é", 1000), strings.Repeat("é", 128)},
	} {
		f.trust("", tt.proxy)
		r := request("GET /api/v1/status")
		r.RemoteAddr = tt.peer
		r.Header.Set("X-Forwarded-For", "192.0.2.1")
		r.Header.Set("X-Forwarded-User", tt.sent)
		var status Status
		must(t, json.Unmarshal(f.expect(r, 200, "").Body.Bytes(), &status))
		if status.User != tt.want {
			t.Errorf("trusting %s, from %s: got user %q, want %q", tt.proxy, tt.peer, status.User, tt.want)
		}
	}
}

func TestTwoUsersAreRefusedOnlyFromATrustedPeer(t *testing.T) {
	f := newFixture(t)
	r := request("GET /api/v1/status")
	r.Header["X-Forwarded-User"] = []string{"ada", "bob"}
	f.expect(r, 200, `"name":"shop"}`)
	f.trust("", "192.0.2.1")
	f.expect(r, 400, "make the proxy replace the X-Forwarded-User header")
}

func TestAChangeThroughALoginProxyIsLoggedWithItsUser(t *testing.T) {
	f := newFixture(t)
	f.trust("remote-user", "127.0.0.1", "::1")
	server := httptest.NewServer(f.handler)
	defer server.Close()
	target, err := url.Parse(server.URL)
	must(t, err)
	// The proxy forwards the user's Basic credentials, and adds the admin token only for Ada.
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host
		user, _, _ := r.In.BasicAuth()
		r.Out.Header.Set("Remote-User", user)
		if user == "Ada count=9" {
			r.Out.Header.Set("Longshore-Token", testToken)
		}
	}})
	defer proxy.Close()
	for user, want := range map[string]int{"Ada count=9": 200, "Bob": 403} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, proxy.URL+"/api/v1/dead-letters/delete", strings.NewReader(`{"all":true}`))
		must(t, err)
		r.SetBasicAuth(user, "secret")
		r.Header.Set("Origin", proxy.URL)
		r.Header.Set("Longshore-Token", "none")
		response, err := proxy.Client().Do(r)
		must(t, err)
		response.Body.Close()
		equal(t, response.StatusCode, want)
	}
	server.Close() // waits for the handler, which writes the log
	_, attrs, _ := strings.Cut(f.log.String(), " user=")
	equal(t, attrs, `"Ada count=9" all=true count=0`+"\n")
}
