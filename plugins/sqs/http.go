// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
)

const (
	// shortTimeout limits quick requests. It leaves time to repeat a lost extension within the default visibility timeout.
	shortTimeout = 10 * time.Second
	// longTimeout applies to long polls and publishes.
	longTimeout = maxPoll + shortTimeout
	// maxIdleConnections covers the concurrent requests of several busy queues.
	maxIdleConnections = 128
)

// newTransport returns a transport on which canceling a request discards its unsent data. After an
// ordinary close, the kernel would keep sending it, and an old publish could arrive after newer ones.
func newTransport(cfg *aws.Config) *http.Transport {
	configured, ok := cfg.HTTPClient.(*awshttp.BuildableClient) // this client has the configured CA bundle
	if !ok {
		configured = awshttp.NewBuildableClient()
	}
	t := configured.GetTransport()
	t.MaxIdleConns = maxIdleConnections
	t.MaxIdleConnsPerHost = maxIdleConnections
	t.Protocols = new(http.Protocols)
	t.Protocols.SetHTTP1(true) // HTTP/2 would keep the connection of a canceled request
	t.TLSClientConfig.NextProtos = nil
	dialer := net.Dialer{Timeout: shortTimeout}
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // best effort; the connection works without this option
		}
		return conn, err
	}
	return t
}

// attempts is the HTTP client of one SDK call, and records the outcome of each try. The SDK reports only the
// last try. If that try was refused, an earlier one may still have succeeded.
type attempts struct {
	client        http.Client
	lastStatus    int // the HTTP status of the last try; 0 if there was no response
	lastUnsure    bool
	earlierUnsure bool
}

func newAttempts(transport *http.Transport, timeout time.Duration) *attempts {
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &attempts{client: http.Client{Transport: transport, Timeout: timeout, CheckRedirect: noRedirects}}
}

func (a *attempts) Do(request *http.Request) (*http.Response, error) {
	if request.ContentLength > 0 {
		// Hide the body's WriteTo, which fails once the SDK has the response's headers. If net/http
		// called it that late, it would close the connection, and the SDK would repeat the request.
		request.Body = struct{ io.ReadCloser }{request.Body}
	}
	response, err := a.client.Do(request)
	a.earlierUnsure = a.earlierUnsure || a.lastUnsure
	a.lastStatus = 0
	if err == nil {
		a.lastStatus = response.StatusCode
	}
	a.lastUnsure = a.lastStatus < http.StatusBadRequest || a.lastStatus >= http.StatusInternalServerError
	return response, err
}
