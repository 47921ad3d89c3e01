// SPDX-License-Identifier: Apache-2.0

//go:build unix

package conform

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// How a plugin must listen on this system.
const (
	wantedCertificate = `""`
	listenClaim       = "a Unix socket in the host's directory."
	listenFix         = "listen in PLUGIN_UNIX_SOCKET_DIR, and print 1|1|unix|<socket>|grpc|."
)

const (
	// A plugin may name its socket with up to maxSocketName bytes. maxSocketDir is the
	// longest directory path that keeps such a socket within macOS's limit of 103
	// bytes.
	maxSocketDir  = 103 - 1 - maxSocketName
	maxSocketName = 20
)

// listenEnv returns the variables of a handshake that only this system has.
func (*Trial) listenEnv() []string { return nil }

// socketRoot returns where to create a run directory. The case's directory may be too long for a socket path.
func socketRoot(caseDir string) string {
	if len(caseDir)+len("/"+handshake.RunDirPrefix+"0123456789/s") > maxSocketDir {
		return "/tmp"
	}
	return caseDir
}

// socketProblem explains why the socket path is not allowed, or returns "".
func (raw *rawProcess) socketProblem(socket string) string {
	inside, err := filepath.EvalSymlinks(raw.socketDir)
	if err != nil {
		return err.Error()
	}
	at, err := filepath.EvalSymlinks(filepath.Dir(socket))
	switch {
	case err != nil:
		return err.Error()
	case at != inside && !strings.HasPrefix(at, inside+"/"):
		return "it is outside PLUGIN_UNIX_SOCKET_DIR"
	case len(filepath.Base(socket)) > maxSocketName:
		return "its file name is longer than 20 bytes"
	}
	return ""
}

// ownGroup keeps the terminal's signals away from a process. Unlike childproc.Attributes, it lets the
// process outlive the suite.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// killGroup kills a process that started with ownGroup, and its children.
func killGroup(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) }

// caseIgnoresSignals sends each signal in the middle of traffic.
func caseIgnoresSignals(t *Trial) {
	const messages = 20
	p := t.StartConnected()
	tr := t.startTraffic(p)
	tr.roundTrip(messages)
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE} {
		keys := tr.send(messages)
		if err := p.signal(s); err != nil {
			t.abortf(fixCrash, "the suite cannot send %v to the process: %v", s, err)
		}
		keys = append(keys, tr.send(messages)...)
		if tr.sub == nil && !p.Ping() {
			t.Errorf("heartbeats stopped after %v", s)
		}
		tr.receive(keys)
	}
	if p.waitExit(t.Subject.Quiet) { // a signal may cause a delayed exit
		t.Fatalf("a signal ended the plugin (%v); it must ignore INT, TERM, HUP and PIPE", p.proc.Exit())
	}
	tr.roundTrip(messages)
	tr.stop()
	p.Close()
}

// signal sends s to the plugin's process group. A plugin that uses the host's stdin and
// stdout shares the suite's group, so only its own process is signaled.
func (p *Process) signal(s syscall.Signal) error {
	if p.stdio != nil {
		return syscall.Kill(p.PID(), s)
	}
	return syscall.Kill(-p.PID(), s)
}

// spawnedProcesses returns the descendants of pid, including orphaned ones. It
// recognizes orphans by the LONGSHORE_RUN_DIR in their environment.
func spawnedProcesses(pid int) []int {
	all := childproc.Descendants(pid)
	runDir := runDirOf(pid)
	if runDir == "" {
		return all
	}
	entries, _ := os.ReadDir("/proc") // empty on systems without /proc
	for _, e := range entries {
		other, err := strconv.Atoi(e.Name())
		if err == nil && other != pid && !slices.Contains(all, other) && runDirOf(other) == runDir {
			all = append(all, other)
		}
	}
	return all
}

// runDirOf returns the LONGSHORE_RUN_DIR of a process, or "" if it is unset or
// unreadable.
func runDirOf(pid int) string {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
	if err != nil {
		return ""
	}
	for entry := range bytes.SplitSeq(text, []byte{0}) {
		if dir, ok := bytes.CutPrefix(entry, []byte(handshake.EnvRunDir+"=")); ok {
			return string(dir)
		}
	}
	return ""
}

// wasReset reports whether conn was reset. Getpeername fails after a reset, but not after an orderly close.
func wasReset(conn net.Conn) bool {
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		return true
	}
	var peerErr error
	err = raw.Control(func(fd uintptr) { _, peerErr = syscall.Getpeername(int(fd)) })
	return err != nil || peerErr != nil
}
