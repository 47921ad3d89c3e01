// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// issuer signs OAuth 2 tokens, and writes them to a file.
type issuer struct {
	t    *testing.T
	key  *rsa.PrivateKey
	path string
}

// startOAuth starts a broker that accepts the issuer's tokens, and also the user guest.
func startOAuth(t *testing.T) (*daemon.Server, issuer) {
	dir := t.TempDir()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err := errors.Join(err, os.WriteFile(dir+"/key.pem", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), 0o600)); err != nil {
		t.Fatal(err)
	}
	config := rabbitmqbroker.Config{
		Conf: []string{
			"auth_backends.1 = internal", "auth_backends.2 = rabbit_auth_backend_oauth2",
			"auth_oauth2.resource_server_id = rabbitmq", "auth_oauth2.default_key = test", "auth_oauth2.signing_keys.test = " + dir + "/key.pem",
		},
		Plugins: []string{"rabbitmq_auth_backend_oauth2"},
	}
	return daemon.Start(t, config.Setup), issuer{t: t, key: key, path: dir + "/token"}
}

// issue writes a new token to the file. The token may read and configure everything, but write only to exchange.
func (i issuer) issue(exchange string) {
	claims, err := json.Marshal(object{
		"sub": "app", "aud": "rabbitmq", "exp": time.Now().Add(time.Hour).Unix(),
		"scope": []string{"rabbitmq.read:*/*", "rabbitmq.configure:*/*", "rabbitmq.write:*/" + exchange},
	})
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"RS256","typ":"JWT"}`)) + "." + encode(claims)
	digest := sha256.Sum256([]byte(signed))
	signature, signErr := rsa.SignPKCS1v15(nil, i.key, crypto.SHA256, digest[:])
	if err := errors.Join(err, signErr, os.WriteFile(i.path, []byte(signed+"."+encode(signature)+"\n"), 0o600)); err != nil {
		i.t.Fatal(err)
	}
}

// The tokens differ in their permissions, not their expiry. The test can then tell which token is in use
// without depending on timing.
func TestRotatedTokensReachOpenConnections(t *testing.T) {
	t.Parallel()
	server, tokens := startOAuth(t)
	f := fixtureAt(t, server.URL)
	f.set.Username, f.set.PasswordFile = "app", tokens.path
	in, out := f.queue("in", "quorum"), f.queue("out", "classic")
	f.inject("", in, amqp.Publishing{})
	awaitAllowed := func(c pluginapi.Conn, exchange string) {
		f.check(f.ch.QueueBind(out, "k", exchange, false, nil))
		waittest.Until(t, "the token allows "+exchange, func() bool {
			return slices.Equal(f.publish(c, servicetest.Message(exchange+"/k", "")), []string{"confirmed"})
		})
	}

	tokens.issue("amq.topic")
	c := f.connect()
	sub, err := f.trySubscribe(c, in, settings.SubscribeOptions{})
	f.check(err)
	held := f.receive(sub, 1)[0]
	servicetest.Expect(t, "receipts", f.publish(c, servicetest.Message("amq.direct/k", "")), "refused denied")

	tokens.issue("amq.direct")
	awaitAllowed(c, "amq.direct")
	if r := sub.Settle(f.context(), []pluginapi.Verdict{{Handle: held.Handle, Kind: core.VerdictAck}})[0]; r.Status != pluginapi.ResultDone {
		t.Errorf("got %+v for a message that was held during the rotation, want it done", r)
	}

	// A refused token takes the link down until a valid token replaces it.
	down := make(chan struct{}, 1)
	c.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) {
		if !s.Up && len(down) == 0 {
			down <- struct{}{}
		}
	})
	f.check(os.WriteFile(tokens.path, []byte("damaged"), 0o600))
	waittest.Receive(t, down)
	tokens.issue("amq.fanout")
	awaitAllowed(c, "amq.fanout")
}
