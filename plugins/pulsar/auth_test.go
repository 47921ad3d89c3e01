// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// issuer starts an OAuth2 server that returns the given token to a client with the secret "hunter2".
func issuer(t *testing.T, token string) settings.URL {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch secret := r.FormValue("client_secret"); {
		case r.Method == http.MethodGet:
			fmt.Fprintf(w, `{"token_endpoint":"http://%s/token"}`, r.Host)
		case secret == "hunter2" && r.FormValue("client_id") == "shop" && r.FormValue("audience") == "cluster":
			fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600}`, token)
		default:
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"error":"invalid_client","error_description":%q}`, secret)
		}
	}))
	t.Cleanup(server.Close)
	return settings.URL(server.URL)
}

// These subtests need a broker with authentication. They share one, because a broker is slow to start.
func TestSecuredBroker(t *testing.T) {
	t.Parallel()
	const provider = "org.apache.pulsar.broker.authentication.AuthenticationProvider"
	b := pulsarbroker.Start(t, pulsarbroker.Config{Tokens: true, Authorize: true, TLS: true, Lines: []string{
		"authenticationProviders=" + provider + "Token," + provider + "Tls," + provider + "Basic",
		"basicAuthConf=" + filetest.Temp(t, "file", "shop:$apr1$testsalt$IMMCK6jfAiYFEkTxR7Kl4/"), // the hash of the password "hunter2"
		"acknowledgmentAtBatchIndexLevelEnabled=true",
	}})
	for name, test := range map[string]func(*testing.T, *pulsarbroker.Broker){
		"authentication":            testAuthentication,
		"renewal and revocation":    testRenewalAndRevocation,
		"revoked forward":           testRevokedForward,
		"refused second connection": testRefusedSecondConnection,
		"forbidden dead letter":     testForbiddenDeadLetter,
		"backlog":                   testBacklogWithoutPermission,
		"batch index acks":          func(t *testing.T, b *pulsarbroker.Broker) { testBatches(t, b, true) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, b)
		})
	}
}

func testAuthentication(t *testing.T, b *pulsarbroker.Broker) {
	b.Grant("public/default", "shop", "produce", "consume")
	b.Grant("public/default", "client", "produce", "consume")
	cert, key := b.Certificate()
	right, wrong, at := core.NewSecret("hunter2"), core.NewSecret("hunter3"), issuer(t, b.Token("shop"))
	keyFile := filetest.Temp(t, "file", `{"client_id":"shop","client_secret":"hunter2"}`)
	for name, tt := range map[string]struct {
		set      settings.Settings
		rejected string // the name of the setting that the error must mention
	}{
		"token":           {set: settings.Settings{Token: core.NewSecret(b.Token("shop"))}},
		"basic":           {set: settings.Settings{Username: "shop", Password: right}},
		"certificate":     {set: settings.Settings{TLSCert: cert, TLSKey: key}},
		"any host name":   {set: settings.Settings{TLSCert: cert, TLSKey: key, TLSVerifyHostname: new(false)}},
		"oauth2":          {set: settings.Settings{OAuth2: &settings.OAuth2{IssuerURL: at, Audience: "cluster", ClientID: "shop", ClientSecret: right}}},
		"oauth2 key file": {set: settings.Settings{OAuth2: &settings.OAuth2{IssuerURL: at, Audience: "cluster", KeyFile: keyFile}}},
		"none":            {settings.Settings{}, "token"},
		"wrong token":     {settings.Settings{Token: wrong}, "token"},
		"wrong password":  {settings.Settings{Username: "shop", Password: wrong}, "password"},
		"wrong secret":    {settings.Settings{OAuth2: &settings.OAuth2{IssuerURL: at, ClientID: "shop", ClientSecret: wrong}}, "oauth2"},
		"wrong authority": {settings.Settings{TLSCA: cert, TLSVerifyHostname: new(false)}, "tls_ca"},
	} {
		t.Run(name, func(t *testing.T) {
			tt.set.URL, tt.set.TLSCA = settings.URL(b.URL()), cmp.Or(tt.set.TLSCA, b.CA())
			if tt.set.TLSCert == "" { // the test broker's admin API has no TLS
				tt.set.AdminURL = settings.URL(b.WebURL())
			}
			s := newService(t, serviceOptions{broker: b, set: func(set *settings.Settings) { *set = tt.set }})
			s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil))
			var err error
			if tt.rejected == "" {
				s.Start()
				s.put("t", texts("x")...)
				s.expectRuns(1, "x")
				s.Eventually("the admin API accepts the login", func() bool { return tt.set.AdminURL == "" || s.backlog() != nil })
				s.stop(0)
			} else {
				s.Launch()
				err = s.Wait()
				if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != core.FaultDenied || f.Diagnostics[0].Path != tt.rejected {
					t.Errorf("got %v, want a denial that names %s", err, tt.rejected)
				}
			}
			if text := fmt.Sprint(err, s.Log); strings.Contains(text, "hunter") || strings.Contains(text, b.Token("shop")) {
				t.Errorf("a secret appears in %s", text)
			}
		})
	}
}

func testRenewalAndRevocation(t *testing.T, b *pulsarbroker.Broker) {
	p, file := proxy.Start(t, b.Address()), filetest.Temp(t, "file", b.Token("shop"))
	s := isolated(t, serviceOptions{broker: b, url: p.URL(), set: func(set *settings.Settings) { set.TokenFile = file }})
	b.Grant(s.namespace(), "shop", "consume")
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil))
	s.Start()
	os.WriteFile(file, []byte("expired"), 0o600)
	p.Cut()
	p.Await(proxy.ToClient, proxy.Error, 1)
	os.WriteFile(file, []byte(b.Token("shop")), 0o600)
	s.put("t", texts("x")...)
	s.expectRuns(1, "x")
	s.awaitBacklog(0) // wait for the ack of x, or the revocation could cause a redelivery
	b.Revoke(s.namespace(), "shop")
	s.AwaitDown(s.topic("t"), "AuthorizationError")
	s.put("t", texts("y")...)
	b.Grant(s.namespace(), "shop", "consume")
	s.Eventually("the service is ready", s.Ready)
	s.expectRuns(1, "y")
	s.stop(0)
}

// While permission to publish is revoked, a forwarded message waits. The wait must not use up its only attempt.
func testRevokedForward(t *testing.T, b *pulsarbroker.Broker) {
	s := isolated(t, serviceOptions{broker: b, set: func(set *settings.Settings) {
		set.Token, set.TLSCA = core.NewSecret(b.Token("shop")), b.CA()
	}})
	b.Grant(s.namespace(), "shop", "consume", "produce")
	host.Handle[[]byte](s.subscription("t", settings.SubscribeOptions{}), nil, s.withDeadLetter(host.MaxAttempts(1), host.Forward(s.in.To(s.topic("out"))))...)
	s.Start()
	s.put("t", texts("before")...)
	s.awaitBacklog(0)
	b.Grant(s.namespace(), "shop", "consume")
	s.Eventually("the broker has closed the producer", func() bool { return len(b.Stats(s.topic("out")).Publishers) == 0 })
	s.put("t", texts("during")...)
	s.AwaitFailing(s.topic("out"), "AuthorizationError")
	if !s.Ready() {
		t.Error("one destination made the service unready")
	}
	b.Grant(s.namespace(), "shop", "consume", "produce")
	s.awaitBacklog(0)
	s.stop(0)
	if out, dead := b.Stats(s.topic("out")).MsgInCounter, b.Stats(s.topic("q")).MsgInCounter; out != 2 || dead != 0 {
		t.Errorf("got %d forwarded and %d dead, want 2 and 0", out, dead)
	}
}

// The broker refuses a new connection while an older one stays open, as when one broker of a cluster restarts.
func testRefusedSecondConnection(t *testing.T, b *pulsarbroker.Broker) {
	file := filetest.Temp(t, "file", b.Token("admin"))
	c, err := configure(t, settings.Settings{
		URL: settings.URL(b.PlainURL()), TokenFile: file, Connections: 64,
		OperationTimeout: core.Duration(time.Second), PublishTimeout: core.Duration(time.Minute),
	}).Connect(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	await, receipts := watchLink(t, c), make(chan pluginapi.Receipt, 1)
	os.WriteFile(file, []byte("expired"), 0o600)
	c.Publish(t.Context(), []pluginapi.Outgoing{servicetest.Message("second-connection", "x")}, func(_ int, r pluginapi.Receipt) { receipts <- r })
	await("second-connection: Failed to establish")
	os.WriteFile(file, []byte(b.Token("admin")), 0o600)
	await("")
	if r := waittest.Receive(t, receipts); r.Fault != nil {
		t.Error(r.Fault)
	}
}

// Without permission for the dead-letter topic, the failed message waits in the journal while others are handled.
// Once the permission is granted, the message is dead-lettered without running its handler again.
func testForbiddenDeadLetter(t *testing.T, b *pulsarbroker.Broker) {
	s := isolated(t, serviceOptions{broker: b, host: servicetest.New(t, host.WithPublishLimit(2*time.Second)), set: func(set *settings.Settings) {
		set.Token, set.TLSCA = core.NewSecret(b.Token("shop")), b.CA()
	}})
	b.GrantTopic(s.topic("t"), "shop", "consume")
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), func(m *host.Message[[]byte]) error {
		if string(m.Value) == "fine" {
			return nil
		}
		return host.Retry(nil)
	}, s.withDeadLetter(host.MaxAttempts(1))...)
	s.Start()
	s.put("t", texts("x")...)
	s.awaitLog("L-COPY", s.topic("q"))
	s.put("t", texts("fine")...)
	servicetest.Expect(t, "runs", s.AwaitStarted(2), s.run("t", 1, "x"), s.run("t", 1, "fine"))
	s.Eventually("the dead letter is parked", func() bool { return s.counters().Parked == 1 })
	b.GrantTopic(s.topic("q"), "shop", "produce", "consume")
	s.Eventually("the dead letter is published", func() bool {
		stats, err := b.TryStats(s.topic("q")) // the topic does not exist before that
		return err == nil && stats.MsgInCounter > 0
	})
	s.stop(0)
}
