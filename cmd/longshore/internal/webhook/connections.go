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

	"github.com/longshore-go/longshore/internal/client/deadpeer"
)

// The limits of the HTTP/2 ping interval, which is also the ping timeout. A shorter
// timeout would close healthy connections that are busy.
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
	dialer := deadpeer.Dialer()
	dialer.Timeout = deadpeer.Timeout
	t.DialContext = dialer.DialContext
	t.TLSClientConfig = config
	// No limit is needed, because the number of workers bounds the connections.
	t.MaxIdleConns, t.MaxIdleConnsPerHost = 0, math.MaxInt
	t.DisableCompression = !c.Body
	// Ping often enough to detect a dead connection and resend its requests before they
	// time out.
	ping := min(max(c.Timeout/3, minPing), maxPing)
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: ping, PingTimeout: ping}
	fresh := t.Clone()
	fresh.DisableKeepAlives = true
	return &connections{pool: t, unpooled: fresh}
}

// send builds a request with newRequest and sends it. If a reused connection turns out
// to be closed, send tries once more on a new connection. The retries of net/http do
// not fit: by default it resends a POST only if nothing was written, and with an
// idempotency key it tries every idle connection in turn.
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
	// Some proxies send a 408 when they close an idle connection.
	case err == nil && resp.StatusCode == http.StatusRequestTimeout && resp.Close:
		_ = resp.Body.Close()
	case err == nil || answered.Load():
		return resp, err
	case ctx.Err() != nil:
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			// The other idle connections may be dead too, as after a failover. Close
			// them, or each one would cost the message an attempt.
			c.close()
		}
		return nil, err
	}
	return c.unpooled.RoundTrip(newRequest(ctx))
}

func (c *connections) close() { c.pool.CloseIdleConnections() }
