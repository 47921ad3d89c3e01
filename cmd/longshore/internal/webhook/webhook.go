// SPDX-License-Identifier: Apache-2.0

// Package webhook implements HTTP handlers. [Client.Post] sends a message as a POST
// request. It returns a successful response as a message, and any other as a
// [*StatusError].
package webhook

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/credential"
)

const (
	// maxPayload is the largest payload that the plugin protocol carries.
	maxPayload = 64 << 20
	// maxDrainBytes is how much of an unused response body is read, so that the
	// connection can be reused.
	maxDrainBytes = 256 << 10
)

// ErrConnection marks a request that failed before its response was complete, for a
// reason other than a timeout.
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
	// The files of TLS and TokenFile are read again when they change.
	TLS       credential.TLS
	TokenFile string
	Logger    *slog.Logger
}

// Input is the message and metadata sent in a request.
type Input struct {
	core.Message
	MessageID string
	Type      string // the message type; empty unless the subscription routes by type or reads CloudEvents
	IsEvent   bool   // the message is a CloudEvent, with its attributes in ce- headers
	Attempt   uint64
	Trace     core.Headers // the traceparent, tracestate and baggage headers that are available
}

// Client posts messages over reused connections. It is safe for concurrent use.
type Client struct {
	config   Config
	template *http.Request
	conns    *reloader[*connections]
	token    *reloader[string] // the content of the token file; nil if there is no such file
}

// New returns a client. Its errors, like those of Post, omit the URL's credentials,
// path and query, which may be secret. It returns a *core.Fault if a token or TLS file
// is unusable.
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
	client := &Client{config: c, template: r}
	if c.TokenFile != "" {
		if client.token, err = newReloader(c.Logger, client.readToken, c.TokenFile); err != nil {
			return nil, err
		}
	}
	if client.conns, err = newReloader(c.Logger, client.reloadConnections, c.TLS.CA, c.TLS.Cert, c.TLS.Key); err != nil {
		return nil, err
	}
	return client, nil
}

// reloadConnections replaces the connections, so that the next request uses the current
// TLS files. Requests in flight finish on the old ones.
func (c *Client) reloadConnections() (*connections, error) {
	config, err := c.config.TLS.Load()
	if err != nil {
		return nil, err
	}
	if c.conns != nil {
		c.conns.value.close()
	}
	return newConnections(config, c.config), nil
}

func (c *Client) readToken() (string, error) {
	data, err := credential.ReadFile("token_file", c.config.TokenFile)
	token := string(bytes.TrimSpace(data))
	if err == nil && (token == "" || strings.Contains(token, " ") || strings.ContainsFunc(token, unprintable)) {
		err = &core.Fault{Code: core.FaultInvalid, Message: "load credentials", Diagnostics: []core.Diagnostic{{
			Path: "token_file", Message: c.config.TokenFile + " does not hold one token", Fix: `write only the token, in ASCII and without "Bearer"`,
		}}}
	}
	return token, err
}

// Close closes idle connections. Call it after the last Post has returned.
func (c *Client) Close() { c.conns.value.close() }

// Post sends a message and returns the response's body and message headers. The payload is
// nil only if the status is 204 or the body is not wanted. An unsuccessful status is a [*StatusError].
func (c *Client) Post(ctx context.Context, in Input) (core.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	resp, err := c.conns.get().send(ctx, func(ctx context.Context) *http.Request { return c.newRequest(ctx, in) })
	if err != nil {
		return core.Message{}, c.requestError(ctx, err)
	}
	defer func() { _ = resp.Body.Close() }()
	if !c.config.Success(resp.StatusCode) {
		return core.Message{}, newStatusError(resp)
	}
	if !c.config.Body {
		// Ignore a read error, because the status has already reported success.
		_, _ = io.CopyN(io.Discard, resp.Body, maxDrainBytes)
		return core.Message{}, nil
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxPayload+1))
	switch {
	case err != nil:
		return core.Message{}, c.requestError(ctx, err)
	case len(body) > maxPayload:
		return core.Message{}, fmt.Errorf("post to %s: the response exceeds the payload limit of %d bytes", c.template.URL.Host, maxPayload)
	case resp.StatusCode == http.StatusNoContent:
		body = nil
	case len(body) == 0:
		body = []byte{}
	}
	out := core.Message{Headers: responseHeaders(resp.Header, body), Payload: body}
	if in.IsEvent {
		out.Headers = append(out.Headers, responseAttributes(resp.Header)...)
	}
	return out, nil
}

func (c *Client) newRequest(ctx context.Context, in Input) *http.Request {
	r := c.template.WithContext(ctx)
	r.Header = requestHeaders(c.template.Header, in)
	if c.token != nil {
		r.Header.Set("Authorization", "Bearer "+c.token.get())
	}
	if payload := in.Payload; len(payload) > 0 {
		r.ContentLength = int64(len(payload))
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(payload)), nil }
		r.Body, _ = r.GetBody()
	}
	return r
}

func (c *Client) requestError(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("post to %s: timed out after %v; check the server or raise http.timeout", c.template.URL.Host, c.config.Timeout)
	}
	return fmt.Errorf("post to %s: %w: %w%s", c.template.URL.Host, ErrConnection, err, tlsAdvice(err))
}

// tlsAdvice names the setting that may fix a failed handshake.
func tlsAdvice(err error) string {
	switch op, _ := errors.AsType[*net.OpError](err); {
	case errors.As(err, new(x509.HostnameError)):
		return "; use a name from the server's certificate in http.url or http.tls_server_name"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "; set http.tls_ca to the authority that signed the server's certificate"
	case op != nil && op.Op == "remote error":
		return "; check http.tls_cert and http.tls_key"
	}
	return ""
}
