// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"context"
	"crypto/tls"
	"errors"
	"math"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// The range of the HTTP/2 ping interval. A shorter one would drop busy connections.
const (
	minPing = time.Second
	maxPing = 10 * time.Second
)

// connections sends requests with one TLS configuration. Unlike an http.Client, it follows
// no redirects.
type connections struct {
	pool     *http.Transport
	unpooled *http.Transport // opens a connection for each request
}

func newConnections(config *tls.Config, c Config) *connections {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = config
	t.MaxIdleConns, t.MaxIdleConnsPerHost = 0, math.MaxInt // bounded by the number of workers
	t.DisableCompression = !c.Body
	// A silent connection is closed in time to resend its requests.
	ping := min(max(c.Timeout/3, minPing), maxPing)
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: ping, PingTimeout: ping}
	fresh := t.Clone()
	fresh.DisableKeepAlives = true
	return &connections{pool: t, unpooled: fresh}
}

// send makes a request with newRequest and sends it. If a reused connection turns out to be
// closed, it does so once more on a new one. net/http would resend a POST only if nothing
// was written, or else on every idle connection in turn.
func (c *connections) send(ctx context.Context, newRequest func(context.Context) *http.Request) (*http.Response, error) {
	var reused, answered atomic.Bool
	resp, err := c.pool.RoundTrip(newRequest(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn:              func(string) { reused.Store(false) },
		GotConn:              func(info httptrace.GotConnInfo) { reused.Store(info.Reused) },
		GotFirstResponseByte: func() { answered.Store(true) },
	})))
	switch {
	case !reused.Load():
		return resp, err
	case err == nil && resp.StatusCode == http.StatusRequestTimeout && resp.Close: // some proxies close this way
		_ = resp.Body.Close()
	case err == nil || answered.Load():
		return resp, err
	case ctx.Err() != nil:
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			c.close() // after a failover, each idle connection would cost another attempt
		}
		return nil, err
	}
	return c.unpooled.RoundTrip(newRequest(ctx))
}

func (c *connections) close() { c.pool.CloseIdleConnections() }
