// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/base/childproc"
)

// How a plugin must listen on this system.
const (
	wantedCertificate = "the plugin's own"
	listenClaim       = "a loopback port with mutual TLS."
	listenFix         = "and build the plugin with longshore's Go SDK."
)

// listenEnv returns a host's certificate, which makes the plugin use mutual TLS.
func (t *Trial) listenEnv() []string {
	public, private, _ := ed25519.GenerateKey(nil) // the default source of randomness never fails
	host := &x509.Certificate{NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, host, host, public, private)
	if err != nil {
		t.abortf(fixSuite, "create the host's certificate: %v", err)
	}
	return []string{"PLUGIN_CLIENT_CERT=" + string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))}
}

// socketRoot returns where to create a run directory.
func socketRoot(caseDir string) string { return caseDir }

// socketProblem explains why other users or machines could call the plugin at address, or returns "".
func (raw *rawProcess) socketProblem(address string) string {
	if at, err := netip.ParseAddrPort(address); err != nil || !at.Addr().IsLoopback() {
		return "it is not a loopback address"
	}
	ctx, cancel := raw.t.stepContext()
	defer cancel()
	askedForCertificate := false
	dialer := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // nothing is sent
		NextProtos:         []string{"h2"},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			askedForCertificate = true
			return new(tls.Certificate), nil
		},
	}}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		if askedForCertificate {
			return ""
		}
		return "it does not accept TLS: " + err.Error()
	}
	defer func() { _ = conn.Close() }()
	// With TLS 1.3, the refusal arrives after the handshake. Otherwise a gRPC server sends its settings.
	_ = conn.SetReadDeadline(time.Now().Add(raw.t.Subject.Wait))
	if _, err := conn.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		return "it accepts a client that has no certificate"
	}
	return ""
}

// ownGroup keeps the console's events away from a process.
func ownGroup() *syscall.SysProcAttr { return childproc.Attributes() }

// killGroup kills a plugin. The SDK's job object ends its children.
func killGroup(p *os.Process) { _ = p.Kill() }

func caseIgnoresSignals(t *Trial) { t.NotApplicablef("Windows cannot send a signal to one process") }

// spawnedProcesses returns the descendants of pid. It misses those whose parent has exited.
func spawnedProcesses(pid int) []int { return childproc.Descendants(pid) }

// wasReset reports whether conn was reset. An empty write fails after a reset, but not after an orderly close.
func wasReset(conn net.Conn) bool {
	_, err := conn.Write(nil)
	return err != nil
}
