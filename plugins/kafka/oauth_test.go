// SPDX-License-Identifier: Apache-2.0

//go:build integration

package kafka_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func oauthLogin() settings.Settings {
	return settings.Settings{Brokers: "SASL_SSL://" + security.LoginURL, TLS: credential.TLS{CA: security.CA}, SASL: "OAUTHBEARER"}
}

func TestTheTokenFileIsReadForEachLogin(t *testing.T) {
	f := setup(t, 1)
	f.settings = oauthLogin()
	f.settings.TokenFile, f.settings.SASLExtensions = filepath.Join(t.TempDir(), "token"), "logicalCluster=lkc-1"
	write := func(user string, lifetime time.Duration) {
		f.must(os.WriteFile(f.settings.TokenFile+".new", []byte(kafkabroker.Token(user, lifetime)+"\n"), 0o600))
		f.must(os.Rename(f.settings.TokenFile+".new", f.settings.TokenFile))
	}
	write(kafkabroker.Admin, -time.Hour)
	_, err := f.tryConnect(f.settings, nil)
	f.expectFault(err, core.FaultDenied, "the broker refused the token (invalid_token)")

	write(kafkabroker.Admin, time.Hour)
	e := f.connect()
	write(kafkabroker.Guest, time.Hour)
	_, err = e.trySubscribe(f.name, settings.SubscribeOptions{})
	f.expectFault(err, core.FaultDenied, "grant this user Read")
}

// The broker ends a connection's session when its token expires.
func TestTokensAreRenewedAndAnOutageOfTheirServerIsTemporary(t *testing.T) {
	f := setup(t, 1)
	var down atomic.Bool
	var lifetime, issued atomic.Int64
	lifetime.Store(4)
	tokens := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusUnauthorized) // a 401 is fatal at startup, but is retried once the endpoint is running
			return
		}
		issued.Add(1)
		seconds := lifetime.Load()
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":%q,"expires_in":%d}`, kafkabroker.Token(kafkabroker.Admin, time.Duration(seconds)*time.Second), seconds)
	}))
	t.Cleanup(tokens.Close)
	f.settings = oauthLogin()
	f.settings.OAuth2 = &settings.OAuth2{TokenURL: tokens.URL, ClientID: "shop", ClientSecret: core.NewSecret("secret")}

	// Retry, because on a busy machine a four-second token can expire before it reaches the broker.
	var r *reader
	waittest.Until(t, "the subscription is open", func() bool {
		e, err := f.tryConnect(f.settings, nil)
		if err == nil {
			r, err = e.trySubscribe(f.name, settings.SubscribeOptions{})
		}
		return err == nil
	})
	roundTrip := func(payload string) {
		waittest.Until(t, "a publish is confirmed", func() bool {
			return r.send(servicetest.Message(f.name, payload))[0].Status == pluginapi.ReceiptConfirmed
		})
		for string(r.take(1)[0].Message.Payload) != payload {
			continue // a duplicate of an earlier message
		}
	}
	roundTrip("first")
	renewed := issued.Load() + 2
	waittest.Until(t, "the token is renewed twice", func() bool { return issued.Load() >= renewed })
	roundTrip("after the renewals")

	down.Store(true)
	r.awaitDown("status 401")
	lifetime.Store(3600)
	down.Store(false)
	r.awaitUp()
	roundTrip("after the outage")
}
