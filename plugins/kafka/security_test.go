// SPDX-License-Identifier: Apache-2.0

//go:build integration

package kafka_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func login(user, mechanism string) settings.Settings {
	return settings.Settings{
		Brokers: security.LoginURL, TLS: credential.TLS{CA: security.CA}, SASL: mechanism, Username: user, Password: core.NewSecret(kafkabroker.Password),
	}
}

func TestLogins(t *testing.T) {
	t.Parallel()
	for _, mechanism := range []string{"PLAIN", "scram-sha-256", "SCRAM-SHA-512", "certificate"} {
		t.Run(mechanism, func(t *testing.T) {
			f := setup(t, 1)
			f.settings = login(kafkabroker.Admin, mechanism)
			if mechanism == "certificate" {
				f.settings = settings.Settings{Brokers: security.TLSURL, TLS: credential.TLS{CA: security.CA, Cert: security.Cert, Key: security.Key}}
			}
			r := f.connect().subscribe()
			r.publish(servicetest.Message(f.name, "a"))
			r.expect("a")
		})
	}
}

func TestThePasswordFileIsReadForEachConnection(t *testing.T) {
	f := setup(t, 1)
	f.settings = login(kafkabroker.Admin, "scram-sha-512")
	f.settings.Password, f.settings.PasswordFile = core.Secret{}, filepath.Join(t.TempDir(), "password")
	f.must(os.WriteFile(f.settings.PasswordFile, []byte(kafkabroker.Password+"\n"), 0o600))
	e := f.connect()
	f.must(os.WriteFile(f.settings.PasswordFile, []byte("wrong"), 0o600))
	_, err := e.trySubscribe(f.name, settings.SubscribeOptions{})
	f.expectFault(err, core.FaultDenied, "check username")
}

func TestWrongCredentialsFailStartup(t *testing.T) {
	t.Parallel()
	for fix, change := range map[string]func(*settings.Settings){
		"check username, password": func(s *settings.Settings) { s.Password = core.NewSecret("wrong") },
		"check tls_ca":             func(s *settings.Settings) { s.TLS, s.UseTLS = credential.TLS{}, true },
		"requires a login":         func(s *settings.Settings) { *s = settings.Settings{Brokers: s.Brokers, TLS: s.TLS} },
		"check tls_cert":           func(s *settings.Settings) { *s = settings.Settings{Brokers: security.TLSURL, TLS: s.TLS} },
		"remove the login":         func(s *settings.Settings) { s.Brokers, s.Cert, s.Key = security.TLSURL, security.Cert, security.Key },
	} {
		t.Run(fix, func(t *testing.T) {
			f := setup(t, 0)
			set := login(kafkabroker.Admin, "scram-sha-256")
			change(&set)
			_, err := f.tryConnect(set, nil)
			f.expectFault(err, core.FaultDenied, fix)
		})
	}
}

func TestDeniedPermissionsAreNamed(t *testing.T) {
	f := setup(t, 1)
	f.settings = login(kafkabroker.Guest, "plain")
	acl := func(op kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:" + kafkabroker.Guest).AllowHosts("*").Topics(f.name).Operations(op).ResourcePatternType(kadm.ACLPatternLiteral)
	}
	e := f.connect()
	send := func() pluginapi.Receipt { return e.send(servicetest.Message(f.name, "a"))[0] }
	subscribe := func() error { _, err := e.trySubscribe(f.name, settings.SubscribeOptions{}); return err }

	_, err := f.admin.CreateACLs(f.ctx, acl(kadm.OpWrite))
	f.must(err)
	waittest.Until(t, "Write is granted", func() bool { return send().Status == pluginapi.ReceiptConfirmed })
	f.expectFault(subscribe(), core.FaultDenied, "Read on the topic")

	_, err = f.admin.CreateACLs(f.ctx, acl(kadm.OpRead))
	f.must(err)
	waittest.Until(t, "Read is granted", func() bool { err = subscribe(); return !strings.Contains(fmt.Sprint(err), "on the topic") })
	f.expectFault(err, core.FaultDenied, "Read on the group")

	_, err = f.admin.DeleteACLs(f.ctx, acl(kadm.OpWrite))
	f.must(err)
	var sent pluginapi.Receipt
	waittest.Until(t, "Write is revoked", func() bool { sent = send(); return sent.Status != pluginapi.ReceiptConfirmed })
	unsent := send()
	f.expectFault(unsent.Fault, core.FaultDenied, "Write")
	if sent.Status != pluginapi.ReceiptUnknown || unsent.Status != pluginapi.ReceiptRefused {
		t.Errorf("got %v and then %v; only a record that was never sent is certainly refused", sent.Status, unsent.Status)
	}
}
