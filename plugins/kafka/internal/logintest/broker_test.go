// SPDX-License-Identifier: Apache-2.0

// Package logintest tests the Kafka transport's logins against kfake. Like kfaketest, it is a package
// of its own so that kfake stays out of users' go.sum.
package logintest

import (
	"crypto/tls"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/kafka/mskiam"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// secret is part of every test credential, so that a single search detects any leaked one.
const secret = "hunter2"

func TestMain(m *testing.M) { leaktest.Main(m) }

// broker is a fake TLS broker on loopback. The test decides whether each login succeeds.
type broker struct {
	cluster  *kfake.Cluster
	settings settings.Settings // the address, CA and SASL mechanism for connecting to this broker

	mu     sync.Mutex
	logins []string
}

// newBroker starts a broker that offers one SASL mechanism. The broker passes each login to the callback,
// and refuses the login if the callback returns an error.
func newBroker(t *testing.T, mechanism string, answer func(login []byte) (string, error)) *broker {
	t.Helper()
	ca, caFile := certtest.NewAuthority(), filepath.Join(t.TempDir(), "ca.pem")
	must(t, ca.Write(caFile, ""))
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"),
		kfake.TLS(&tls.Config{Certificates: []tls.Certificate{ca.Issue("127.0.0.1").Certificate}}))
	must(t, err)
	t.Cleanup(cluster.Close)
	b := &broker{cluster: cluster, settings: settings.Settings{Brokers: cluster.ListenAddrs()[0], TLS: credential.TLS{CA: caFile}, SASL: mechanism}}

	cluster.ControlKey(kmsg.SASLHandshake.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := r.ResponseKind().(*kmsg.SASLHandshakeResponse)
		if r.(*kmsg.SASLHandshakeRequest).Mechanism != mechanism {
			response.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		}
		return response, nil, true
	})
	cluster.ControlKey(kmsg.SASLAuthenticate.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		login := r.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes
		b.mu.Lock()
		b.logins = append(b.logins, string(login))
		b.mu.Unlock()
		response := r.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		text, err := answer(login)
		response.SASLAuthBytes = []byte(text)
		if err != nil {
			response.ErrorCode, response.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(err.Error())
		}
		return response, nil, true
	})
	return b
}

func (b *broker) lastLogin() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.logins[len(b.logins)-1]
}

// connect opens a connection and closes it. It fails the test if the error or the log contains the secret.
func (b *broker) connect(t *testing.T) error {
	t.Helper()
	log := new(logtest.Log)
	conn, err := servicetest.Configure(t, mskiam.New(), b.settings, nil, log).Connect(t.Context(), nil)
	if err == nil {
		conn.Close(t.Context())
	}
	if err != nil && strings.Contains(err.Error(), secret) || len(log.Lines(secret)) > 0 {
		t.Errorf("a secret was printed: %v\n%s", err, log)
	}
	return err
}

func expectFault(t *testing.T, err error, code core.FaultCode, text string) {
	t.Helper()
	f, ok := errors.AsType[*core.Fault](err)
	if !ok || f.Code != code || f.Transient != (code == core.FaultUnavailable) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %#v, want a fault %v with %q", err, code, text)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
