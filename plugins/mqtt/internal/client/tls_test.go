// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi/credential"
)

// writeCert writes a certificate and its key to temporary files, and returns their paths.
func writeCert(t *testing.T, c certtest.Certificate) (cert, key string) {
	t.Helper()
	dir := t.TempDir()
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	if err := c.Write(cert, key); err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func serverConfig(c certtest.Certificate) *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{c.Certificate}}
}

// mutualConfig is like serverConfig, but requires a client certificate from ca.
func mutualConfig(c, ca certtest.Certificate) *tls.Config {
	config := serverConfig(c)
	config.ClientCAs, config.ClientAuth = ca.Pool(), tls.RequireAndVerifyClientCert
	return config
}

// serveTLS starts a TLS server that answers each CONNECT with a CONNACK and one message.
func serveTLS(t *testing.T, config *tls.Config) Address {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			nc = tls.Server(nc, config)
			_ = nc.SetDeadline(time.Now().Add(waittest.Timeout))
			if _, err := packets.ReadPacket(nc); err == nil {
				nc.Write([]byte(connack + publish))
				io.Copy(io.Discard, nc)
			}
			nc.Close()
		}
	}()
	t.Cleanup(func() { ln.Close(); <-done })
	a := addressOf(ln.Addr())
	a.TLS = true
	return a
}

func TestTLS(t *testing.T) {
	ca, other := certtest.NewAuthority(), certtest.NewAuthority()
	caFile, _ := writeCert(t, ca)
	otherFile, _ := writeCert(t, other)
	good, named := ca.Issue("127.0.0.1", "localhost"), ca.Issue("broker.example")
	expired := ca.IssueUntil(time.Now().Add(-time.Hour), "127.0.0.1")
	cert, key := writeCert(t, ca.Issue("client"))
	strangeCert, strangeKey := writeCert(t, other.Issue("client"))
	asks := mutualConfig(good, ca)
	asksOld := asks.Clone()
	asksOld.MaxVersion = tls.VersionTLS12
	old := serverConfig(good)
	old.MaxVersion = tls.VersionTLS11
	for name, c := range map[string]struct {
		server *tls.Config
		files  credential.TLS
		code   core.FaultCode // the expected fault code, or 0 if the client must connect
		words  []string
	}{
		"own authority":                         {server: serverConfig(good), files: credential.TLS{CA: caFile}},
		"client certificate":                    {server: asks, files: credential.TLS{CA: caFile, Cert: cert, Key: key}},
		"client certificate, TLS 1.2":           {server: asksOld, files: credential.TLS{CA: caFile, Cert: cert, Key: key}},
		"a name given":                          {server: serverConfig(named), files: credential.TLS{CA: caFile, ServerName: "broker.example"}},
		"unknown authority":                     {serverConfig(good), credential.TLS{CA: otherFile}, core.FaultDenied, []string{"tls_ca", "unknown authority"}},
		"not in the system roots":               {serverConfig(good), credential.TLS{}, core.FaultDenied, []string{"tls_ca"}},
		"another name":                          {serverConfig(named), credential.TLS{CA: caFile}, core.FaultDenied, []string{"tls_server_name", "127.0.0.1"}},
		"expired":                               {serverConfig(expired), credential.TLS{CA: caFile}, core.FaultDenied, []string{"expired", "clock"}},
		"no client certificate":                 {asks, credential.TLS{CA: caFile}, core.FaultDenied, []string{"tls_cert", "certificate required"}},
		"no client certificate, TLS 1.2":        {asksOld, credential.TLS{CA: caFile}, core.FaultDenied, []string{"tls_cert"}},
		"untrusted client certificate":          {asks, credential.TLS{CA: caFile, Cert: strangeCert, Key: strangeKey}, core.FaultDenied, []string{"tls_cert"}},
		"untrusted client certificate, TLS 1.2": {asksOld, credential.TLS{CA: caFile, Cert: strangeCert, Key: strangeKey}, core.FaultDenied, []string{"tls_cert"}},
		"a version of TLS that is not secure":   {old, credential.TLS{CA: caFile}, core.FaultDenied, []string{"protocol version"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSubject(t, Config{Addresses: []Address{serveTLS(t, c.server)}, TLS: c.files}, func(c *Client) { c.times.abort = waittest.Timeout })
			err := waittest.Receive(t, s.start(t))
			if c.code != 0 {
				expectFault(t, err, c.code, append(c.words, "mqtts://127.0.0.1")...)
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			l := waittest.Receive(t, s.ups)
			waittest.Receive(t, s.packets)
			mark, _ := l.Publish(outgoing(make([]byte, 2<<20)))
			l.Flush()
			waittest.Until(t, "the publish is written", func() bool { return l.Written() == mark })
			s.mustClose(t)
		})
	}
}

func TestTLSToAPlainServerFails(t *testing.T) {
	srv := serve(t)
	a := srv.address()
	a.TLS = true
	s := newSubject(t, Config{Addresses: []Address{a}})
	started := s.start(t)
	p := srv.accept()
	p.writeRaw("\x20\x02\x00\x01 and more")
	expectFault(t, waittest.Receive(t, started), core.FaultUnsupported, "mqtt://")
}

func TestInterruptedTLSHandshakeIsRetried(t *testing.T) {
	srv := serve(t)
	a := srv.address()
	a.TLS = true
	s := newSubject(t, Config{Addresses: []Address{a}})
	s.start(t)
	for range 3 {
		srv.accept().nc.Close()
	}
	s.mustClose(t)
}

func TestUnusableTLSFileFailsStartupAtOnce(t *testing.T) {
	srv := serve(t)
	a := srv.address()
	a.TLS = true
	s := newSubject(t, Config{Addresses: []Address{a, a}, TLS: credential.TLS{CA: filepath.Join(t.TempDir(), "missing")}})
	expectFault(t, s.Start(t.Context()), core.FaultInvalid, "tls_ca", noSuchFile())
	srv.expectNoConnection()
	if log := s.log.String(); log != "" {
		t.Errorf("logged %s", log)
	}
}

func TestReconnectSurvivesCertificateRotation(t *testing.T) {
	ca, next := certtest.NewAuthority(), certtest.NewAuthority()
	var files credential.TLS
	files.CA, _ = writeCert(t, ca)
	files.Cert, files.Key = writeCert(t, ca.Issue("client"))
	var server atomic.Pointer[tls.Config]
	server.Store(mutualConfig(ca.Issue("127.0.0.1"), ca))
	a := serveTLS(t, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return server.Load(), nil }})
	s := newSubject(t, Config{Addresses: []Address{a}, TLS: files}, func(c *Client) { c.times.abort = waittest.Timeout })
	s.start(t)
	l := waittest.Receive(t, s.ups)

	server.Store(serverConfig(ca.IssueUntil(time.Now().Add(-time.Hour), "127.0.0.1")))
	l.cut(ErrLost)
	s.awaitRetry(t, "renew the server's certificate")
	server.Store(serverConfig(ca.Issue("elsewhere.example")))
	s.awaitRetry(t, "tls_server_name")
	server.Store(mutualConfig(next.Issue("127.0.0.1"), next))
	s.awaitRetry(t, "unknown authority")
	next.Write(files.CA, "")
	s.awaitRetry(t, "use a client certificate that the broker accepts")
	renewed := next.Issue("client")
	renewed.Write(files.Cert, "")
	s.awaitRetry(t, "private key does not match")
	os.Remove(files.Key)
	s.awaitRetry(t, noSuchFile())
	renewed.Write(files.Cert, files.Key)
	waittest.Receive(t, s.ups)
}

func TestReconnectSurvivesAnAnswerWithoutTLS(t *testing.T) {
	ca, srv := certtest.NewAuthority(), serve(t)
	a := srv.address()
	a.TLS = true
	caFile, _ := writeCert(t, ca)
	s := newSubject(t, Config{Addresses: []Address{a}, TLS: credential.TLS{CA: caFile}})
	s.start(t)
	welcome := func() *peer {
		p := peerOf(t, tls.Server(srv.accept().nc, serverConfig(ca.Issue("127.0.0.1"))))
		p.admit(connack)
		waittest.Receive(t, s.ups)
		return p
	}
	welcome().nc.Close()
	srv.accept().writeRaw("HTTP/1.1 503 Service Unavailable\r\n\r\n")
	s.awaitRetry(t, "use the broker's TLS port")
	welcome()
}

// rootsVariable names an environment variable that holds a broker URL. If it is set, the test binary runs
// connectWithSystemRoots instead of the tests.
const rootsVariable = "LONGSHORE_TEST_SYSTEM_ROOTS"

// connectWithSystemRoots connects without a CA file, and returns an exit code.
func connectWithSystemRoots() int {
	a, _, _ := ParseURLs(os.Getenv(rootsVariable))
	c := New(Config{Addresses: a, Handler: newRecorder()})
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	err := errors.Join(c.Start(ctx), c.Close(ctx))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
