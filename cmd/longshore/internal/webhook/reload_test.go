// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/pluginapi/credential"
)

func wantResponse(t *testing.T, c *Client, want string) {
	t.Helper()
	if got, err := c.Post(t.Context(), withHeaders()); err != nil || string(got.Payload) != want {
		t.Errorf("got %q, %v, want %q", got.Payload, err, want)
	}
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestTokenFileIsReadAgainAndOutlastsAHalfDoneRotation(t *testing.T) {
	t.Chdir(t.TempDir())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Header.Get("Authorization")) }))
	defer server.Close()
	write := func(name, token string) error { return os.WriteFile(name, []byte(token), 0o600) }
	check(t, write("token", "one\n"))
	var logged strings.Builder
	c := newClient(t, Config{URL: server.URL, TokenFile: "token", Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	wantResponse(t, c, "Bearer one")
	check(t, write("new", "two\n"), os.Rename("new", "token"))
	wantResponse(t, c, "Bearer two")
	check(t, write("token", ""))
	wantResponse(t, c, "Bearer two")
	wantResponse(t, c, "Bearer two")
	check(t, write("token", "three"))
	wantResponse(t, c, "Bearer three")
	if got := logged.String(); strings.Count(got, "level=WARN") != 1 || !strings.Contains(got, "token is empty") {
		t.Errorf("got log %s, want one warning about the empty file", got)
	}
}

// mutualTLS starts a mutual TLS server that uses the current value of ca for both server and client
// certificates. It responds with the client's common name.
func mutualTLS(t *testing.T, ca *atomic.Pointer[certtest.Certificate]) *httptest.Server {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, r.TLS.PeerCertificates[0].Subject.CommonName)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{
			Certificates: []tls.Certificate{ca.Load().Issue("billing").Certificate},
			ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: ca.Load().Pool(),
		}, nil
	}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

func TestTLSFilesAreReadAgainAndOutlastAHalfDoneRotation(t *testing.T) {
	t.Chdir(t.TempDir())
	var ca atomic.Pointer[certtest.Certificate]
	ca.Store(new(certtest.NewAuthority()))
	server := mutualTLS(t, &ca)
	check(t, ca.Load().Write("ca", ""), ca.Load().Issue("one").Write("cert", "key"))
	c := newClient(t, Config{URL: server.URL, TLS: credential.TLS{CA: "ca", Cert: "cert", Key: "key", ServerName: "billing"}})
	wantResponse(t, c, "one")

	next := certtest.NewAuthority()
	check(t, next.Write("new-ca", ""), next.Issue("two").Write("new-cert", "new-key"), os.Rename("new-cert", "cert"))
	server.CloseClientConnections()
	wantResponse(t, c, "one")
	check(t, os.Rename("new-key", "key"), os.Rename("new-ca", "ca"))
	ca.Store(&next)
	wantResponse(t, c, "two")
}

func TestFailedHandshakeIsAConnectionErrorThatNamesTheSetting(t *testing.T) {
	t.Chdir(t.TempDir())
	var ca atomic.Pointer[certtest.Certificate]
	ca.Store(new(certtest.NewAuthority()))
	server := mutualTLS(t, &ca)
	check(t, ca.Load().Write("ca", ""))
	for want, files := range map[string]credential.TLS{"http.tls_ca": {ServerName: "billing"}, "http.tls_server_name": {CA: "ca"}} {
		_, err := newClient(t, Config{URL: server.URL, TLS: files}).Post(t.Context(), Input{})
		if !errors.Is(err, ErrConnection) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a connection error that names %s", err, want)
		}
	}
}
