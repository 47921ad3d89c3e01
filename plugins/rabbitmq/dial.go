// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/redact"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/internal/abortive"
	"github.com/longshore-go/longshore/plugins/internal/certdate"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

const (
	// dialTimeout is the timeout for opening one connection, so that an unresponsive server does
	// not prevent trying the others. It must exceed three seconds, because the broker waits that
	// long before it reports a failed login.
	dialTimeout = 10 * time.Second
	// closeTimeout is how long to wait for the broker to confirm that a connection is closed.
	closeTimeout = 5 * time.Second
)

// server is one entry of the url setting.
type server struct {
	amqp.URI
	url      string // may contain a password
	hasLogin bool
}

// parseServers parses the url setting. Its errors never include the URL or the parser's error,
// because either could reveal a password.
func parseServers(list settings.URL) ([]server, error) {
	var servers []server
	for text := range strings.SplitSeq(string(list), ",") {
		text = strings.TrimSpace(text)
		uri, err := amqp.ParseURI(text)
		u, _ := url.Parse(text) // if url.Parse fails, ParseURI has failed too and reports the error
		if err != nil || u.Hostname() == "" || uri.Port < 1 || uri.Port > 65535 || len(uri.Vhost) > maxShortString ||
			u.Fragment != "" || strings.Contains(u.EscapedPath()+u.RawQuery, "@") {
			return nil, invalid("url", fmt.Sprintf("server %d is not a valid AMQP URL", len(servers)+1),
				"write each as amqp://host:5672/vhost or amqps://host:5671/vhost, and percent-encode special characters")
		}
		query := u.Query()
		query.Del("heartbeat")
		if len(query) > 0 {
			return nil, invalid("url", "has a query parameter other than heartbeat", "use the tls_ and login settings instead")
		}
		if len(servers) > 0 && (uri.Vhost != servers[0].Vhost || uri.Scheme != servers[0].Scheme) {
			return nil, invalid("url", "the servers differ in scheme or virtual host", "repeat both for each server")
		}
		servers = append(servers, server{uri, text, u.User != nil})
	}
	return servers, nil
}

func checkSettings(set *settings.Settings) error {
	servers, err := parseServers(set.URL)
	if err != nil {
		return err
	}
	hasPassword := !set.Password.IsZero() || set.PasswordFile != ""
	for _, s := range servers {
		switch {
		case s.hasLogin && (set.Username != "" || hasPassword):
			return invalid("url", "contains a login, and so do the other settings", "remove the login from url")
		case s.hasLogin != servers[0].hasLogin:
			return invalid("url", "only some servers have a login", "use username and password instead")
		}
	}
	switch {
	case !set.Password.IsZero() && set.PasswordFile != "":
		return invalid("password_file", "cannot be combined with password", "remove one of them")
	case hasPassword && set.Username == "":
		return invalid("username", "is required with a password", "set it")
	case !hasPassword && set.Username != "":
		return invalid("password", "is required with username", "set password or password_file")
	case set.TLS != credential.TLS{} && servers[0].Scheme != "amqps":
		return invalid("url", "amqp:// does not use the tls_ settings", "use amqps://")
	case (set.Cert == "") != (set.Key == ""):
		return invalid("tls_cert", "tls_cert and tls_key need each other", "set both, even if one file holds both")
	}
	return nil
}

// connection is an AMQP connection and its socket. The client's methods take no context, so closing
// the socket is the only way to interrupt them.
type connection struct {
	*amqp.Connection
	socket net.Conn
	closed chan *amqp.Error

	stopRenewing context.CancelFunc
	renewing     sync.WaitGroup
}

// connect opens a connection to s and logs in. name identifies the connection in the broker's
// management UI.
func connect(ctx context.Context, set *settings.Settings, s server, name string) (*connection, error) {
	password, err := readPassword(set)
	if err != nil {
		return nil, err
	}
	config, err := clientConfig(set, s, password)
	if err != nil {
		return nil, err
	}
	config.Properties.SetClientConnectionName(name)
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	address := net.JoinHostPort(s.Host, strconv.Itoa(s.Port))
	socket, err := abortive.Dial(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("%w; check url, and that the broker is running", err)
	}
	config.Dial = func(string, string) (net.Conn, error) { return socket, nil }
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	conn, err := amqp.DialConfig(s.url, config)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = socket.Close() // the AMQP client leaves the socket open after a refused login
		return nil, loginError("connect to "+address, s.Vhost, password, err)
	}
	c := &connection{Connection: conn, socket: socket, closed: conn.NotifyClose(make(chan *amqp.Error, 1))}
	lifetime, stopRenewing := context.WithCancel(context.WithoutCancel(ctx))
	c.stopRenewing = stopRenewing
	if set.PasswordFile != "" {
		c.renewing.Go(func() { c.renewSecret(lifetime, set, password) })
	}
	return c, nil
}

// clientConfig returns the client configuration for s, reading the TLS files. It leaves the
// client's automatic recovery disabled, because the driver must know about a reconnect in order to
// void unacked deliveries.
func clientConfig(set *settings.Settings, s server, password string) (config amqp.Config, err error) {
	config.Properties = amqp.NewConnectionProperties()
	if config.TLSClientConfig, err = set.Load(); err != nil {
		return config, err
	}
	switch {
	case set.Username != "":
		config.SASL = []amqp.Authentication{&amqp.PlainAuth{Username: set.Username, Password: password}}
	case set.Cert != "" && !s.hasLogin:
		config.SASL = []amqp.Authentication{&amqp.ExternalAuth{}}
	}
	return config, nil
}

// loginError returns a fault for configuration and certificate errors. It returns
// other errors as plain errors.
func loginError(action, vhost, password string, err error) error {
	e, _ := errors.AsType[*amqp.Error](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case certdate.Invalid(err):
		return transientf(core.FaultDenied, "%s: %v; %s", action, err, certdate.Fix)
	case untrusted:
		return faultf(core.FaultDenied, "%s: %v; check tls_ca and tls_server_name", action, err)
	case strings.Contains(err.Error(), "remote error: tls:"): // the client keeps only the text of a TLS alert
		return faultf(core.FaultDenied, "%s: %v; check tls_cert and tls_key", action, err)
	case notTLS:
		return faultf(core.FaultInvalid, "%s: this port does not use TLS; use amqp://, or the broker's TLS port", action)
	case errors.Is(err, amqp.ErrSASL):
		return faultf(core.FaultDenied, "%s: the broker does not offer this kind of login; set username and password, or enable EXTERNAL for certificates", action)
	case errors.Is(err, amqp.ErrCredentials):
		return faultf(core.FaultDenied, "%s: the login was refused; check username and password (guest works only on the broker's own machine)%s",
			action, redact.PasswordHint(password))
	case e != nil && e.Code == amqp.NotAllowed && !strings.Contains(e.Reason, "limit"):
		return faultf(core.FaultDenied, "%s: %s; check that the virtual host %q exists and that the user has permissions on it", action, e.Reason, vhost)
	}
	return fmt.Errorf("%s: %w", action, err)
}

// isVersion3 reports whether the broker is RabbitMQ 3.
func (c *connection) isVersion3() bool {
	version, _ := c.Properties["version"].(string)
	return strings.HasPrefix(version, "3.")
}

// err returns the reason why the connection was closed, or nil if it is open.
func (c *connection) err() error {
	select {
	case e := <-c.closed:
		return fmt.Errorf("the connection was closed: %w", cmp.Or(e, amqp.ErrClosed))
	default:
		return nil
	}
}

// close closes the connection gracefully. It closes the socket instead if ctx is done or the broker
// does not respond within closeTimeout.
func (c *connection) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = c.socket.Close() })
	c.stopRenewing()
	_ = c.Close() // the broker requeues unacked messages either way
	c.renewing.Wait()
}

// withChannel calls f with a temporary channel. Use it for requests that the broker may refuse,
// because the broker refuses a request by closing its channel.
func (c *connection) withChannel(f func(*amqp.Channel) error) error {
	ch, err := c.Channel()
	if err != nil {
		return err
	}
	defer func() { _ = ch.Close() }()
	return f(ch)
}
