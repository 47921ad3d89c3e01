// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

const (
	connectTimeout = 5 * time.Second  // for each server
	requestTimeout = 10 * time.Second // for a JetStream API request
	confirmTimeout = 30 * time.Second // for the confirmation of a publish
)

// session is one connection to a NATS server. The client's automatic reconnect is disabled. The
// driver calls dial again instead, which picks up rotated credentials.
type session struct {
	settings   *settings.Settings
	log        *slog.Logger
	instanceID string

	socket net.Conn
	conn   *nats.Conn
	js     jetstream.JetStream
	inbox  *nats.Subscription // receives nothing; see checkInbox and settle

	ctx  context.Context //nolint:containedctx // canceled when the connection is lost or closed
	fail context.CancelCauseFunc

	denials   denials
	publisher publisher
	quorum    quorum // used only by Ping
}

// dialerFunc adapts a function to nats.CustomDialer.
type dialerFunc func(network, address string) (net.Conn, error)

func (f dialerFunc) Dial(network, address string) (net.Conn, error) { return f(network, address) }

func dial(ctx context.Context, e driver.Endpoint[settings.Settings]) (driver.Session, error) {
	s := &session{settings: e.Settings, log: e.Logger, instanceID: e.InstanceID}
	s.ctx, s.fail = context.WithCancelCause(context.Background())
	s.publisher.init(s)
	if err := s.connect(ctx); err != nil {
		return nil, err
	}
	var err error
	s.js, err = jetstream.New(s.conn, append(s.publisher.options(), jetstream.WithDefaultTimeout(requestTimeout))...)
	if err == nil {
		err = s.checkInbox(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close(ctx))
	}
	if limit := s.conn.MaxPayload(); limit != s.settings.MaxPayload {
		s.log.Warn("max_payload differs from the server's, so large messages and their dead letters may be refused; set it to the server's value",
			"max_payload", s.settings.MaxPayload, "server", limit)
	}
	return s, nil
}

func (s *session) connect(ctx context.Context) error {
	options, err := loginOptions(s.settings)
	if err != nil {
		return err
	}
	// The client takes no context, so closing its socket is the only way to interrupt it.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var dialErr error
	keepSocket := func() bool { return false }
	dialer := dialerFunc(func(network, address string) (net.Conn, error) {
		socket, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, address)
		dialErr = err
		if err == nil {
			s.socket, keepSocket = socket, context.AfterFunc(ctx, func() { _ = socket.Close() })
		}
		return socket, err
	})
	s.conn, err = nats.Connect(string(s.settings.URL), append(options,
		nats.Name("longshore"), nats.NoReconnect(), nats.Timeout(connectTimeout), nats.SetCustomDialer(dialer), nats.SkipHostLookup(),
		nats.ErrorHandler(s.handleError),
		nats.ClosedHandler(func(conn *nats.Conn) {
			s.fail(fmt.Errorf("lost the connection to %v: %w", s.settings.URL, cmp.Or(conn.LastError(), nats.ErrConnectionClosed)))
		}))...)
	if errors.Is(err, nats.ErrNoServers) {
		err = cmp.Or(dialErr, err)
	}
	if err != nil {
		return connectError(s.settings.URL, err)
	}
	keepSocket()
	return nil
}

// loginOptions returns the client options for authentication and TLS. It reads the credential and
// certificate files named in the settings.
func loginOptions(s *settings.Settings) (options []nats.Option, err error) {
	secret := func(value core.Secret, setting, path string) string {
		if path == "" {
			return value.Reveal()
		}
		var content []byte
		content, err = credential.ReadFile(setting, path)
		return string(content)
	}
	switch {
	case s.Username != "":
		options = append(options, nats.UserInfo(s.Username, secret(s.Password, "password_file", s.PasswordFile)))
	case s.CredentialsFile != "":
		login := nats.UserCredentialBytes([]byte(secret(core.Secret{}, "credentials_file", s.CredentialsFile)))
		options = append(options, login)
		if err == nil && !canSign(login) {
			err = invalid("credentials_file", s.CredentialsFile+" has no user seed", "use a .creds file, as nsc generate creds writes it")
		}
	default:
		options = append(options, nats.Token(secret(s.Token, "token_file", s.TokenFile)))
	}
	if err != nil || !usesTLS(s) {
		return options, err
	}
	config, err := s.Load()
	return append(options, nats.Secure(config)), err
}

// canSign reports whether a JWT login has a usable seed. It is checked in advance because Connect's
// error for a bad seed cannot be told apart from a network error.
func canSign(login nats.Option) bool {
	var o nats.Options
	if login(&o) != nil {
		return false
	}
	_, err := o.SignatureCB(nil)
	return err == nil
}

// connectError returns a fault for authentication and TLS errors, which retrying would not fix. It
// returns other errors as plain errors.
func connectError(url settings.URL, err error) error {
	var fix string
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch netErr, _ := errors.AsType[*net.OpError](err); {
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired), errors.Is(err, nats.ErrAuthRevoked), errors.Is(err, nats.ErrAccountAuthExpired):
		fix = "check username and password, token or credentials_file"
	case untrusted:
		fix = "check tls_ca and tls_server_name"
	case netErr != nil && netErr.Op == "remote error", errors.Is(err, nats.ErrTLS) && errors.Is(err, syscall.EPIPE):
		// The server sent a TLS alert, or closed the connection before the client could read the
		// alert.
		fix = "check tls_cert and tls_key"
	case errors.Is(err, nats.ErrSecureConnWanted):
		err, fix = errors.New("the server does not encrypt"), "enable TLS on it, or use nats:// without tls_ settings"
	case netErr != nil && netErr.Op == "dial":
		return fmt.Errorf("%w; check url, and that the server is running", err)
	default:
		return fmt.Errorf("connect to %v: %w", url, err)
	}
	return fault(core.FaultDenied, "connect to %v: %v; %s", url, err, fix)
}

// Ping implements [driver.Pinger]. It returns a fault while the cluster has no JetStream leader.
func (s *session) Ping(ctx context.Context) error {
	// If the server stops reading, a blocked write blocks all other client calls. Close the socket
	// at the deadline to unblock them.
	defer context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			s.fail(fmt.Errorf("%v does not answer", s.settings.URL))
			_ = s.socket.Close()
		}
	})()
	if err := s.flush(ctx); err != nil {
		return err
	}
	return s.quorum.check(ctx, s)
}

// flush waits until the server has read everything that was sent.
func (s *session) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := s.conn.FlushWithContext(ctx)
	if err != nil {
		err = fmt.Errorf("ping %v: %w", s.settings.URL, cmp.Or(s.conn.LastError(), err))
	}
	return cmp.Or(context.Cause(s.ctx), err)
}

// Close implements [driver.Session].
func (s *session) Close(context.Context) error {
	s.fail(nats.ErrConnectionClosed)
	// Close the socket first, because the client's Close writes to it and could block. Nothing is
	// lost: verdicts have been flushed and publishes confirmed by now.
	_ = s.socket.Close() // fails if the client has already closed it
	s.conn.Close()
	s.publisher.close()
	return nil
}
