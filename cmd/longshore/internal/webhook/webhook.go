// SPDX-License-Identifier: Apache-2.0

// Package webhook posts messages to an HTTP server.
package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"time"

	"github.com/longshore-go/longshore/core"
)

const (
	// maxPayload is the largest payload that the plugin protocol carries.
	maxPayload = 64 << 20
	// maxUnused is how much of an unused response body is read to keep the connection.
	maxUnused = 256 << 10
)

// ErrConnection marks a request that failed without a complete response or a timeout.
var ErrConnection = errors.New("connection failed")

// Config describes the requests of a Client.
type Config struct {
	URL     string
	Headers map[string]string
	Timeout time.Duration
	// Success reports whether a status means that the message was handled.
	Success func(status int) bool
	// Body makes Post return the response body.
	Body bool
}

// Client posts messages over reused connections. It is safe for concurrent use.
type Client struct {
	config    Config
	template  *http.Request
	transport *http.Transport // unlike an http.Client, it follows no redirects
}

// New returns a client. Its errors, like those of Post, omit the URL's credentials,
// path and query, which may be secret.
func New(c Config) (*Client, error) {
	r, err := http.NewRequest(http.MethodPost, c.URL, nil)
	if err != nil || r.URL.Scheme != "http" && r.URL.Scheme != "https" || r.URL.Hostname() == "" {
		return nil, errors.New("invalid URL; use the form http://localhost:8080/path or https://host/path")
	}
	r.Header.Set("User-Agent", "longshore")
	if user := r.URL.User; user != nil {
		password, _ := user.Password()
		r.SetBasicAuth(user.Username(), password)
	}
	for name, value := range c.Headers {
		r.Header.Set(name, value)
	}
	if host := r.Header.Get("Host"); host != "" {
		r.Host = host
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConns, t.MaxIdleConnsPerHost = 0, math.MaxInt // bounded by the number of workers
	t.DisableCompression = !c.Body
	return &Client{config: c, template: r, transport: t}, nil
}

// Close closes idle connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Post sends a message and returns the response body, or nil if that is empty or not
// wanted. An unsuccessful status is a [*StatusError].
func (c *Client) Post(ctx context.Context, m core.Message, attempt uint64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	resp, err := c.transport.RoundTrip(c.request(ctx, m, attempt))
	if err != nil {
		return nil, c.failure(ctx, err)
	}
	defer func() { _ = resp.Body.Close() }()
	if !c.config.Success(resp.StatusCode) {
		return nil, newStatusError(resp)
	}
	if !c.config.Body {
		_, _ = io.CopyN(io.Discard, resp.Body, maxUnused) // the status has decided
		return nil, nil
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxPayload+1))
	switch {
	case err != nil:
		return nil, c.failure(ctx, err)
	case len(body) > maxPayload:
		return nil, fmt.Errorf("post to %s: the response exceeds the payload limit of %d bytes", c.template.URL.Host, maxPayload)
	case len(body) == 0:
		return nil, nil
	}
	return body, nil
}

func (c *Client) request(ctx context.Context, m core.Message, attempt uint64) *http.Request {
	r := c.template.WithContext(ctx)
	r.Header = headers(c.template.Header, m, attempt)
	if len(m.Payload) > 0 {
		payload := m.Payload
		r.ContentLength = int64(len(payload))
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(payload)), nil }
		r.Body, _ = r.GetBody()
	}
	return r
}

func (c *Client) failure(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("post to %s: timed out after %v; check the server or raise http.timeout", c.template.URL.Host, c.config.Timeout)
	}
	return fmt.Errorf("post to %s: %w: %w", c.template.URL.Host, ErrConnection, err)
}
