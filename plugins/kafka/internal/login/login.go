// SPDX-License-Identifier: Apache-2.0

// Package login implements the SASL logins of the Kafka transport. It gets credentials when a
// connection logs in, so they renew without a restart.
package login

import (
	"context"
	"log/slog"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/redact"
	"github.com/longshore-go/longshore/plugins/internal/secret"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// Login holds an endpoint's SASL configuration. All the endpoint's clients share one Login.
type Login struct {
	// Mechanism is nil if the endpoint does not log in.
	Mechanism sasl.Mechanism
	// Fix is the advice to show the user if a broker refuses the login.
	Fix string
	// Exposes names the secret that a connection without TLS would reveal, if any.
	Exposes string
}

// Error describes a failed login. Its message holds no secret and ends with the fix. It wraps no cause, so
// that a token endpoint's network error is not mistaken for a broker's.
type Error struct {
	Message string
	// Denied is set if the login is unlikely to work when repeated. That matters only at startup.
	Denied bool
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Temporary makes the Kafka client retry the request that needed the login.
func (e *Error) Temporary() bool { return true }

// New returns the login for settings that have passed [Check]. It reads the credential files once,
// to report mistakes at startup.
func New(s *settings.Settings, iam IAMSource, log *slog.Logger) (Login, error) {
	if _, err := password(s); err != nil {
		return Login{}, err
	}
	const fix = "check username, password and sasl"
	auth := func(context.Context) (scram.Auth, error) {
		current, err := password(s)
		return scram.Auth{User: s.Username, Pass: current}, fileError(err)
	}
	switch mechanismName(s) {
	case namePlain:
		mechanism := plain.Plain(func(ctx context.Context) (plain.Auth, error) {
			a, err := auth(ctx)
			return plain.Auth{User: a.User, Pass: a.Pass}, err
		})
		return Login{Mechanism: mechanism, Fix: fix, Exposes: "password"}, nil
	case nameSCRAM256:
		return Login{Mechanism: scram.Sha256(auth), Fix: fix}, nil
	case nameSCRAM512:
		return Login{Mechanism: scram.Sha512(auth), Fix: fix}, nil
	case nameOAuth:
		return newOAuth(s, log)
	case nameIAM:
		return newIAM(iam, log), nil
	}
	return Login{}, nil
}

// PasswordHint returns [redact.PasswordHint] for the current password.
func PasswordHint(s *settings.Settings) string {
	current, _ := password(s) // an unreadable file gives no hint
	return redact.PasswordHint(current)
}

func password(s *settings.Settings) (string, error) {
	return secret.Password(s.Password, "password_file", s.PasswordFile)
}

// fileError marks an error from reading a credential file as temporary, because the file may be mid-rotation.
func fileError(err error) error {
	if err == nil {
		return nil
	}
	return &Error{Message: err.Error()}
}

func invalid(path, message, fix string) error {
	return &core.Fault{Code: core.FaultInvalid, Message: "configure kafka", Diagnostics: []core.Diagnostic{{Path: path, Message: message, Fix: fix}}}
}
