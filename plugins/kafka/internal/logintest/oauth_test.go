// SPDX-License-Identifier: Apache-2.0

package logintest

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

const refusal = `{"status":"invalid_token","echo":"` + secret + `"}`

func acceptToken([]byte) (string, error) { return "", nil }

// useTokenServer starts a token endpoint with TLS, and points the broker's settings at it.
func (b *broker) useTokenServer(t *testing.T, handle http.HandlerFunc) {
	t.Helper()
	b.useTokenServerValidFrom(t, time.Now().Add(-time.Hour), handle)
}

func (b *broker) useTokenServerValidFrom(t *testing.T, start time.Time, handle http.HandlerFunc) {
	t.Helper()
	ca := certtest.NewAuthority()
	server := httptest.NewUnstartedServer(handle)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{ca.IssueFrom(start, "127.0.0.1").Certificate}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	b.settings.OAuth2 = &settings.OAuth2{
		TokenURL: server.URL + "/token?key=" + secret, CA: filepath.Join(t.TempDir(), "ca.pem"), ClientID: "shop", ClientSecret: core.NewSecret(secret),
	}
	must(t, ca.Write(b.settings.OAuth2.CA, ""))
}

func writeToken(w http.ResponseWriter, token string) {
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600}`, token)
}

func TestClientCredentialsTokenIsSentWithTheExtensions(t *testing.T) {
	t.Parallel()
	b := newBroker(t, "OAUTHBEARER", acceptToken)
	b.useTokenServer(t, func(w http.ResponseWriter, r *http.Request) {
		id, password, _ := r.BasicAuth()
		got := []string{id, password, r.FormValue("grant_type"), r.FormValue("scope"), r.FormValue("audience")}
		servicetest.Expect(t, "the token request", got, "shop", secret, "client_credentials", "read write", "kafka")
		writeToken(w, secret)
	})
	o := b.settings.OAuth2
	o.Scope, o.Audience = "read write", "kafka"
	o.ClientSecret, o.ClientSecretFile = core.Secret{}, filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(o.ClientSecretFile, []byte(secret+" \r\n"), 0o600))
	b.settings.SASLExtensions = "logicalCluster=lkc-1, identityPoolId=pool-1"
	must(t, b.connect(t))
	if got, want := b.lastLogin(), "n,,\x01auth=Bearer "+secret+"\x01identityPoolId=pool-1\x01logicalCluster=lkc-1\x01\x01"; got != want {
		t.Errorf("got the login %q, want %q", got, want)
	}
}

func TestEachTokenRequestSendsTheCurrentClientAssertion(t *testing.T) {
	t.Parallel()
	var valid atomic.Value
	b := newBroker(t, "OAUTHBEARER", func(login []byte) (string, error) {
		if !strings.Contains(string(login), "token-for-"+valid.Load().(string)) {
			return refusal, nil
		}
		return "", nil
	})
	b.useTokenServer(t, func(w http.ResponseWriter, r *http.Request) {
		assertion := r.PostFormValue("client_assertion")
		want := url.Values{
			"grant_type": {"client_credentials"}, "client_id": {"shop"}, "audience": {"kafka"}, "client_assertion": {assertion},
			"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
		}
		if r.PostForm.Encode() != want.Encode() || r.Header.Get("Authorization") != "" {
			t.Errorf("got the form %v and the headers %v, want %v without Authorization", r.PostForm, r.Header, want)
		}
		writeToken(w, "token-for-"+assertion)
	})
	o := b.settings.OAuth2
	o.Audience, o.ClientSecret, o.ClientAssertionFile = "kafka", core.Secret{}, filepath.Join(t.TempDir(), "assertion")
	rotate := func(assertion string) {
		must(t, os.WriteFile(o.ClientAssertionFile, []byte(" "+assertion+" \r\n"), 0o600))
		valid.Store(assertion)
	}
	rotate("first")
	conn, err := servicetest.Configure(t, kafka.New(), b.settings, nil, nil).Connect(t.Context(), nil)
	must(t, err)
	defer conn.Close(t.Context())
	rotate("second")
	waittest.Until(t, "a publish is confirmed", func() bool {
		return servicetest.Publish(t.Context(), t, conn, servicetest.Message("orders", "a"))[0].Status == pluginapi.ReceiptConfirmed
	})
}

func TestABadClientAssertionFailsStartupAndIsNotPrinted(t *testing.T) {
	t.Parallel()
	b := newBroker(t, "OAUTHBEARER", acceptToken)
	b.useTokenServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprintf(w, `{"error":"invalid_client","error_description":%q}`, r.FormValue("client_assertion"))
	})
	const assertion = "eyJhbGciOiJub25lIn0." + secret + "."
	o := b.settings.OAuth2
	o.ClientSecret, o.ClientAssertionFile = core.Secret{}, assertion
	expectFault(t, b.connect(t), core.FaultInvalid, "instead of its path")
	o.ClientAssertionFile = filepath.Join(t.TempDir(), "assertion")
	must(t, os.WriteFile(o.ClientAssertionFile, []byte("Bearer "+assertion), 0o600))
	expectFault(t, b.connect(t), core.FaultInvalid, "oauth2.client_assertion_file")
	must(t, os.WriteFile(o.ClientAssertionFile, []byte(assertion), 0o600))
	expectFault(t, b.connect(t), core.FaultDenied, "status 401 (invalid_client)")
}

func TestAFailedTokenRequestNamesTheCauseAndNoSecret(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, body string
		status     int // 0 closes the connection
		code       core.FaultCode
		want       string
	}{
		{"wrong secret", `{"error":"invalid_client","error_description":"hunter2 is wrong"}`, 401, core.FaultDenied, "status 401 (invalid_client); check"},
		{"secret as the code", `{"error":"hunter2"}`, 400, core.FaultDenied, "status 400; check"},
		{"redirect", "", 307, core.FaultDenied, "status 307"},
		{"outage", "hunter2", 503, core.FaultUnavailable, "status 503"},
		{"rate limit", "hunter2", 429, core.FaultUnavailable, "status 429"},
		{"no token", `{"id_token":"hunter2"}`, 200, core.FaultUnavailable, "no access token"},
		{"no answer", "", 0, core.FaultUnavailable, "the server is running"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := newBroker(t, "OAUTHBEARER", acceptToken)
			b.useTokenServer(t, func(w http.ResponseWriter, _ *http.Request) {
				if tt.status == 0 {
					panic(http.ErrAbortHandler)
				}
				w.Header().Set("Content-Type", "application/json")
				w.Header().Set("Location", "/elsewhere")
				w.WriteHeader(tt.status)
				io.WriteString(w, tt.body)
			})
			expectFault(t, b.connect(t), tt.code, tt.want)
		})
	}
}

func TestTheTokenEndpointsCertificateIsChecked(t *testing.T) {
	t.Parallel()
	b := newBroker(t, "OAUTHBEARER", acceptToken)
	b.useTokenServer(t, func(w http.ResponseWriter, _ *http.Request) { writeToken(w, secret) })
	b.settings.OAuth2.CA = b.settings.CA
	expectFault(t, b.connect(t), core.FaultDenied, "check oauth2.tls_ca")
	b.settings.OAuth2.CA += ".missing"
	expectFault(t, b.connect(t), core.FaultInvalid, "oauth2.tls_ca")
}

func TestATokenEndpointIsUnavailableUntilItsCertificateIsValid(t *testing.T) {
	t.Parallel()
	b := newBroker(t, "OAUTHBEARER", acceptToken)
	b.useTokenServerValidFrom(t, time.Now().Add(time.Hour), func(w http.ResponseWriter, _ *http.Request) { writeToken(w, secret) })
	expectFault(t, b.connect(t), core.FaultUnavailable, "clock")
}

func TestABadTokenFileFailsStartup(t *testing.T) {
	t.Parallel()
	b := newBroker(t, "OAUTHBEARER", func([]byte) (string, error) { return refusal, nil })
	b.settings.TokenFile = filepath.Join(t.TempDir(), "token")
	expectFault(t, b.connect(t), core.FaultInvalid, "token_file")
	must(t, os.WriteFile(b.settings.TokenFile, []byte("Bearer "+secret), 0o600))
	expectFault(t, b.connect(t), core.FaultInvalid, "without Bearer")
	must(t, os.WriteFile(b.settings.TokenFile, []byte(secret+"\n"), 0o600))
	expectFault(t, b.connect(t), core.FaultDenied, "the broker refused the token (invalid_token)")
}

func TestATokenInPlaceOfItsPathIsNotPrinted(t *testing.T) {
	t.Parallel()
	b := newBroker(t, "OAUTHBEARER", func([]byte) (string, error) { return refusal, nil })
	b.settings.TokenFile = "eyJhbGciOiJub25lIn0." + secret + "."
	expectFault(t, b.connect(t), core.FaultInvalid, "instead of its path")
}

// The first publish opens a new connection, which must log in after the token was revoked.
func TestARevokedTokenIsReplacedBeforeItsExpiry(t *testing.T) {
	t.Parallel()
	var valid atomic.Int32
	token := func() string { return fmt.Sprint("token-", valid.Load()) }
	b := newBroker(t, "OAUTHBEARER", func(login []byte) (string, error) {
		if !strings.Contains(string(login), token()) {
			return refusal, nil
		}
		return "", nil
	})
	b.useTokenServer(t, func(w http.ResponseWriter, _ *http.Request) { writeToken(w, token()) })
	conn, err := servicetest.Configure(t, kafka.New(), b.settings, nil, nil).Connect(t.Context(), nil)
	must(t, err)
	defer conn.Close(t.Context())
	valid.Add(1)
	waittest.Until(t, "a publish is confirmed", func() bool {
		return servicetest.Publish(t.Context(), t, conn, servicetest.Message("orders", "a"))[0].Status == pluginapi.ReceiptConfirmed
	})
	if got := b.lastLogin(); !strings.Contains(got, "token-1") {
		t.Errorf("got the login %q, want one with the new token", got)
	}
}
