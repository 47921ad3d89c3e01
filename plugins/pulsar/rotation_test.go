// SPDX-License-Identifier: Apache-2.0

package pulsar_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// Frames of Pulsar's protocol.
const (
	connectedFrame = "\x00\x00\x00\x0a\x00\x00\x00\x06\x08\x03\x1a\x02\x0a\x00"
	deniedFrame    = "\x00\x00\x00\x24\x00\x00\x00\x20\x08\x0e\x72\x1c\x08\x00\x10\x03\x1a\x16Failed to authenticate"
)

// gate is a fake broker that performs only the TLS and Pulsar handshakes.
type gate struct {
	url    settings.URL
	policy atomic.Pointer[gatePolicy]
}

type gatePolicy struct {
	server, clientCA certtest.Certificate
	token            string
	ctx              context.Context // canceling it closes the connections that use this policy
	cancel           context.CancelFunc
}

func startGate(t *testing.T) *gate {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := &gate{url: settings.URL("pulsar+ssl://" + l.Addr().String())}
	var running sync.WaitGroup
	running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			running.Go(func() { g.policy.Load().serve(c) })
		}
	})
	t.Cleanup(func() { l.Close(); running.Wait() })
	return g
}

// restart closes all connections, and applies p to new ones.
func (g *gate) restart(t *testing.T, p gatePolicy) {
	p.ctx, p.cancel = context.WithCancel(t.Context())
	if old := g.policy.Swap(&p); old != nil {
		old.cancel()
	}
}

func (p *gatePolicy) serve(raw net.Conn) {
	defer raw.Close()
	defer context.AfterFunc(p.ctx, func() { raw.Close() })()
	c := tls.Server(raw, &tls.Config{
		Certificates: []tls.Certificate{p.server.Certificate}, ClientCAs: p.clientCA.Pool(), ClientAuth: tls.RequireAndVerifyClientCert,
	})
	var size uint32
	if binary.Read(c, binary.BigEndian, &size) != nil {
		return
	}
	answer := deniedFrame
	if connect, _ := io.ReadAll(io.LimitReader(c, int64(size))); bytes.Contains(connect, []byte(p.token)) {
		answer = connectedFrame
	}
	io.WriteString(c, answer)
	io.Copy(io.Discard, c)
}

// watchLink returns a function that waits until the link is down for the given reason. If the reason is empty,
// the function waits until the link is up.
func watchLink(t *testing.T, c pluginapi.Conn) func(reason string) {
	var state atomic.Pointer[pluginapi.LinkState]
	c.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) { state.Store(&s) })
	return func(reason string) {
		t.Helper()
		if !waittest.Within(waittest.Timeout, func() bool {
			s := state.Load()
			return s.Up == (reason == "") && strings.Contains(s.Reason, reason)
		}) {
			t.Fatalf("got link %+v, want the reason %q", state.Load(), reason)
		}
	}
}

// rotation is a connected endpoint whose credentials are all in files.
type rotation struct {
	*testing.T
	gate      *gate
	policy    gatePolicy
	authority certtest.Certificate
	set       settings.Settings
	conn      pluginapi.Conn
	await     func(reason string)
}

func startRotation(t *testing.T, change func(*settings.Settings)) *rotation {
	r := &rotation{T: t, gate: startGate(t), authority: certtest.NewAuthority()}
	r.policy = gatePolicy{server: r.authority.Issue("127.0.0.1"), clientCA: r.authority, token: "token-1"}
	r.gate.restart(t, r.policy)
	dir := t.TempDir()
	r.set = settings.Settings{
		URL: r.gate.url, TLSCA: filepath.Join(dir, "ca"), TLSCert: filepath.Join(dir, "cert"), TLSKey: filepath.Join(dir, "key"),
		TokenFile: filetest.Temp(t, "file", " token-1\n"), OperationTimeout: core.Duration(time.Second), PublishTimeout: core.Duration(100 * time.Millisecond),
	}
	r.must(r.authority.Write(r.set.TLSCA, ""))
	r.must(r.authority.Issue("client").Write(r.set.TLSCert, r.set.TLSKey))
	change(&r.set)
	c, err := configure(t, r.set).Connect(t.Context(), nil)
	r.must(err)
	t.Cleanup(func() { c.Close(context.Background()) })
	r.conn, r.await = c, watchLink(t, c)
	return r
}

func (r *rotation) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// failsUntil restarts the broker and expects the link to go down for the given reason. It then calls the fix
// function and expects the link to recover.
func (r *rotation) failsUntil(reason string, fix func() error) {
	r.Helper()
	r.gate.restart(r.T, r.policy)
	r.await(reason)
	f := servicetest.Publish(r.Context(), r, r.conn, servicetest.Message("orders", "x"))[0].Fault
	if f == nil || !f.Transient || f.Code != core.FaultUnavailable {
		r.Errorf("got %#v, want a transient unavailable fault, which costs the message no attempt", f)
	}
	r.must(fix())
	r.await("")
}

func TestCredentialsRotateWithoutARestart(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(r *rotation){
		"expired broker certificate": func(r *rotation) {
			valid := r.policy
			r.policy.server = r.authority.IssueUntil(time.Now().Add(-time.Hour), "127.0.0.1")
			r.failsUntil("expired", func() error { r.gate.restart(r.T, valid); return nil })
		},
		"new authority": func(r *rotation) {
			next := certtest.NewAuthority()
			r.policy.server = next.Issue("127.0.0.1")
			r.failsUntil("unknown authority", func() error { return next.Write(r.set.TLSCA, "") })
		},
		"missing authority": func(r *rotation) {
			r.must(os.Remove(r.set.TLSCA))
			r.failsUntil("load tls_ca", func() error { return r.authority.Write(r.set.TLSCA, "") })
		},
		"certificate before its key": func(r *rotation) {
			r.policy.clientCA = certtest.NewAuthority()
			next := r.policy.clientCA.Issue("client")
			r.must(next.Write(r.set.TLSCert, ""))
			r.failsUntil("does not match", func() error { return next.Write(r.set.TLSCert, r.set.TLSKey) })
		},
		"expired token": func(r *rotation) {
			r.policy.token = "token-2"
			r.failsUntil("Failed to authenticate", func() error { return os.WriteFile(r.set.TokenFile, []byte("token-2"), 0o600) })
		},
		"empty token file": func(r *rotation) {
			r.must(os.Truncate(r.set.TokenFile, 0))
			r.failsUntil("is empty", func() error { return os.WriteFile(r.set.TokenFile, []byte("token-1"), 0o600) })
		},
	} {
		for _, verify := range []bool{true, false} { // the TLS files are loaded by different code in each mode
			t.Run(fmt.Sprint(name, ", tls_verify_hostname ", verify), func(t *testing.T) {
				t.Parallel()
				test(startRotation(t, func(s *settings.Settings) { s.TLSVerifyHostname = &verify }))
			})
		}
	}
}

func TestOAuth2TokenIsReplacedBeforeItExpires(t *testing.T) {
	t.Parallel()
	var prefix atomic.Value
	prefix.Store("token-")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"token_endpoint":"http://%s/token","access_token":"%s%s","expires_in":3600}`, r.Host, prefix.Load(), r.FormValue("client_secret"))
	}))
	t.Cleanup(server.Close)
	keyFile := filetest.Temp(t, "file", `{"client_id":"shop","client_secret":"1"}`)
	r := startRotation(t, func(s *settings.Settings) {
		s.TokenFile, s.OperationTimeout = "", core.Duration(5*time.Second)
		s.OAuth2 = &settings.OAuth2{IssuerURL: settings.URL(server.URL), KeyFile: keyFile}
	})
	r.policy.token = "token-2"
	r.must(os.WriteFile(keyFile, []byte(`{"client_id":`), 0o600))
	r.failsUntil("key file", func() error { return os.WriteFile(keyFile, []byte(`{"client_id":"shop","client_secret":"2"}`), 0o600) })
	r.policy.token = "resigned-2"
	r.failsUntil("Failed to authenticate", func() error { prefix.Store("resigned-"); return nil })
}
