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
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/internal/base/childproc"
)

// How a plugin must listen on this system.
const (
	listenNetwork     = "tcp"
	mutualTLS         = true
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

// childrenByParent lists the running processes under their parents' ids.
func childrenByParent() map[int][]int {
	snapshot, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPPROCESS, 0)
	if err != nil {
		return nil
	}
	defer func() { _ = windows.CloseHandle(snapshot) }()
	children := map[int][]int{}
	e := windows.ProcessEntry32{Size: uint32(unsafe.Sizeof(windows.ProcessEntry32{}))}
	for err := windows.Process32First(snapshot, &e); err == nil; err = windows.Process32Next(snapshot, &e) {
		// An orphan keeps its parent's id, which a newer process may have taken.
		if parent := startTime(e.ParentProcessID); parent != 0 && parent <= startTime(e.ProcessID) {
			children[int(e.ParentProcessID)] = append(children[int(e.ParentProcessID)], int(e.ProcessID))
		}
	}
	return children
}

// startTime returns when a process started, in nanoseconds, or 0 if that is unknown.
func startTime(pid uint32) int64 {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, pid)
	if err != nil {
		return 0
	}
	defer func() { _ = windows.CloseHandle(process) }()
	var created, unused windows.Filetime
	if windows.GetProcessTimes(process, &created, &unused, &unused, &unused) != nil {
		return 0
	}
	return created.Nanoseconds()
}

// spawnedProcesses returns the descendants of pid. It misses those whose parent has exited.
func spawnedProcesses(pid int) []int { return descendants(pid) }

func isAlive(pid int) bool {
	process, err := windows.OpenProcess(windows.SYNCHRONIZE, false, uint32(pid))
	if err != nil {
		return false
	}
	defer func() { _ = windows.CloseHandle(process) }()
	event, _ := windows.WaitForSingleObject(process, 0)
	return event == uint32(windows.WAIT_TIMEOUT)
}

// wasReset reports whether conn was reset. An empty write fails after a reset, but not after an orderly close.
func wasReset(conn net.Conn) bool {
	_, err := conn.Write(nil)
	return err != nil
}
