// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/internal/app/doctor"
)

// checkHTTPHandlers checks that each HTTP handler's port is open. It sends no request, because
// a request could have an effect.
func checkHTTPHandlers(ctx context.Context, report *doctor.Report, f *config.File, timeout time.Duration) {
	var routes []config.Route
	for _, s := range f.Subscriptions {
		routes = append(routes, s.Routes()...)
	}
	checked := map[string]bool{}
	for _, r := range routes {
		if r.HTTP == nil {
			continue
		}
		u, err := url.Parse(r.HTTP.URL)
		if err != nil || u.Hostname() == "" {
			continue // the configuration check has already reported this problem
		}
		address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]))
		if checked[address] {
			continue
		}
		checked[address] = true
		name := "handler " + r.Subscription.Name
		if proxy, err := http.ProxyFromEnvironment(&http.Request{URL: u}); proxy != nil || err != nil {
			report.Skip(name, address+" is reached through a proxy")
			continue
		}
		conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
		if err != nil {
			report.Warn(name, fmt.Sprintf("%v; start the server, or correct %s", err, r.Field("http.url")))
			continue
		}
		report.Add(name, address+" accepts connections", conn.Close())
	}
}
