// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/text/redact"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/internal/certdate"
	"github.com/longshore-go/longshore/plugins/internal/secret"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// checkLogin validates the settings for authentication and TLS.
func checkLogin(s *settings.Settings, servers serverList) error {
	var login string // the name of the first login setting found
	if servers.hasLogin() {
		login = "the login in url"
	}
	for _, l := range []struct {
		name string
		set  bool
	}{
		{"username", s.Username != ""},
		{"token", !s.Token.IsZero()},
		{"token_file", s.TokenFile != ""},
		{"credentials_file", s.CredentialsFile != ""},
		{"nkey_file", s.NKeyFile != ""},
	} {
		if l.set && login != "" {
			return invalid(l.name, "conflicts with "+login, "set only one of them")
		} else if l.set {
			login = l.name
		}
	}
	switch {
	case !s.Password.IsZero() && s.PasswordFile != "":
		return invalid("password_file", "conflicts with password", "set only one of them")
	case s.Username == "" && (!s.Password.IsZero() || s.PasswordFile != ""):
		return invalid("username", "is required with a password", "set it, or use token instead")
	case (s.Cert == "") != (s.Key == ""):
		return invalid("tls_cert", "and tls_key need each other", "set both, even if one file holds both")
	case hasSeed(s.NKeyFile):
		return invalid("nkey_file", "is a seed instead of a path", "put the seed in a file")
	case hasSeed(s.CredentialsFile):
		return invalid("credentials_file", "has a seed instead of a path", "put the credentials in a file")
	}
	return nil
}

// hasSeed reports whether a path setting holds an NKey seed by mistake. A "file not found" error would leak it.
func hasSeed(path string) bool {
	const seedLength = 58
	return slices.ContainsFunc(strings.Fields(path), func(word string) bool {
		return len(word) == seedLength && word[0] == 'S' && !strings.ContainsAny(word, "/.")
	})
}

// loginOption returns the client option for authentication. It reads the file that the settings name.
func loginOption(s *settings.Settings) (nats.Option, error) {
	switch {
	case s.Username != "":
		password, err := secret.Password(s.Password, "password_file", s.PasswordFile)
		return nats.UserInfo(s.Username, password), err
	case s.CredentialsFile != "":
		return credentialsLogin(s.CredentialsFile)
	case s.NKeyFile != "":
		return nkeyLogin(s.NKeyFile)
	}
	token, err := secret.Token(s.Token, "token_file", s.TokenFile)
	return nats.Token(token), err
}

// readKeyFile reads a .creds or seed file, and removes the white space around each line. Copying
// from a terminal adds some, and package nkeys would take it for part of the key.
func readKeyFile(setting, path string) ([]byte, error) {
	content, err := credential.ReadFile(setting, path)
	var lines [][]byte
	for line := range bytes.Lines(content) {
		lines = append(lines, bytes.TrimSpace(line))
	}
	return bytes.Join(lines, []byte("\n")), err
}

func credentialsLogin(path string) (nats.Option, error) {
	content, err := readKeyFile("credentials_file", path)
	if err != nil {
		return nil, err
	}
	// Check the seed here, because nats.Connect's error for a bad seed looks like a network error.
	if _, err := nkeys.ParseDecoratedNKey(content); err != nil {
		return nil, invalid("credentials_file", path+" has no user seed", "use a .creds file, as nsc generate creds writes it")
	}
	return nats.UserCredentialBytes(content), nil
}

func nkeyLogin(path string) (nats.Option, error) {
	content, err := readKeyFile("nkey_file", path)
	if err != nil {
		return nil, err
	}
	key, err := nkeys.ParseDecoratedUserNKey(content)
	if err != nil {
		return nil, invalid("nkey_file", path+" has no user seed", "use a file with the key that starts with SU")
	}
	public, err := key.PublicKey()
	return nats.Nkey(public, key.Sign), err
}

// tlsOptions returns the client options for TLS, and reads the certificate files. A server can
// require TLS even if the settings do not.
func tlsOptions(s *settings.Settings) ([]nats.Option, error) {
	if s.TLS == (credential.TLS{}) && !s.TLSFirst && !strings.Contains(strings.ToLower(string(s.URL)), "tls://") {
		return nil, nil
	}
	config, err := s.Load()
	options := []nats.Option{nats.Secure(config)}
	if s.TLSFirst {
		options = append(options, nats.TLSHandshakeFirst())
	}
	return options, err
}

// connectError returns a fault for authentication and TLS errors. It returns other
// errors as plain errors.
func connectError(s *settings.Settings, err error) error {
	var fix string
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	switch netErr, _ := errors.AsType[*net.OpError](err); {
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired), errors.Is(err, nats.ErrAuthRevoked), errors.Is(err, nats.ErrAccountAuthExpired):
		password, _ := secret.Password(s.Password, "password_file", s.PasswordFile) // used only for a hint in the error, so an unreadable file does not matter
		fix = "check username and password, token, credentials_file or nkey_file" + redact.PasswordHint(password)
	case errors.Is(err, nats.ErrNkeysNotSupported):
		fix = "add the user's nkey to the server, or replace nkey_file with another login"
	case certdate.Invalid(err):
		return transient(core.FaultDenied, "connect to %v: %v; %s", s.URL, err, certdate.Fix)
	case untrusted:
		fix = "check tls_ca and tls_server_name"
	case notTLS && s.TLSFirst:
		fix = "remove tls_first, or set handshake_first on the server"
	case netErr != nil && netErr.Op == "remote error", errors.Is(err, nats.ErrTLS) && syserr.Is(err, syscall.EPIPE):
		// The server sent a TLS alert, or closed the connection before the client could read the
		// alert.
		fix = "check tls_cert and tls_key"
	case errors.Is(err, nats.ErrSecureConnWanted):
		err, fix = errors.New("the server does not encrypt"), "enable TLS on it, or use nats:// without tls_ settings"
	case netErr != nil && netErr.Op == "dial":
		return fmt.Errorf("%w; check url, and that the server is running", err)
	case !s.TLSFirst && !errors.Is(err, nats.ErrTLS) && (errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded)):
		return fmt.Errorf("connect to %v: the server did not answer (%w); if it has handshake_first, set tls_first: true", s.URL, err)
	default:
		return fmt.Errorf("connect to %v: %w", s.URL, err)
	}
	return fault(core.FaultDenied, "connect to %v: %v; %s", s.URL, err, fix)
}
