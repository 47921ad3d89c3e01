// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// notifySocket plays the part of systemd for a unit with Type=notify.
type notifySocket struct {
	t    *testing.T
	conn *net.UnixConn
}

// listenAsSystemd opens a socket and passes its path to cmd.
func listenAsSystemd(t *testing.T, cmd *exec.Cmd) notifySocket {
	t.Helper()
	path := filepath.Join(tempdir.Short(t), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+path)
	return notifySocket{t, conn}
}

// expect waits for the next notification, and checks it.
func (s notifySocket) expect(want string) {
	s.t.Helper()
	s.conn.SetReadDeadline(time.Now().Add(waittest.Timeout))
	buf := make([]byte, 1024)
	n, err := s.conn.Read(buf)
	if got := string(buf[:n]); got != want {
		s.t.Fatalf("got the notification %q, want %q: %v", got, want, err)
	}
}

// expectNoMore checks that no notification is waiting.
func (s notifySocket) expectNoMore() {
	s.t.Helper()
	sender, err := net.Dial("unixgram", s.conn.LocalAddr().String())
	if err != nil {
		s.t.Fatal(err)
	}
	defer sender.Close()
	sender.Write([]byte("end of test"))
	s.expect("end of test")
}

// withBroker returns fileService with an MQTT endpoint, whose further fields are given.
func withBroker(address, fields string) string {
	broker := "  uplink: {transport: mqtt, settings: {url: 'mqtt://" + address + "'}, " + fields + "}\n"
	text := strings.Replace(fileService, "subscriptions:", broker+"subscriptions:", 1)
	return strings.Replace(text, "exec: [cat]", "forward: {to: uplink, name: orders}", 1)
}

func TestUnitWaitsForStartupAndKeepsTemporaryFilesOnDisk(t *testing.T) {
	for name, want := range map[string]string{"Type": "notify", "TimeoutStartSec": "infinity", "Environment": "TMPDIR=/var/tmp"} {
		if got := unitSetting(t, name); got != want {
			t.Errorf("got %s=%s, want %s", name, got, want)
		}
	}
}

func TestUnitCanWriteTheGatewayGuidesJournal(t *testing.T) {
	got := excerpt(t, "docs/guides/gateway.md", `journal: \{path: (.*)/journal\.db\}`)
	if want := "/var/lib/" + unitSetting(t, "StateDirectory"); got != want {
		t.Errorf("the journal is in %s, want %s", got, want)
	}
}

func TestSystemdIsNotifiedAlthoughAnOptionalEndpointIsDown(t *testing.T) {
	t.Parallel()
	cmd := unitCommand(t, withBroker("127.0.0.1:"+strconv.Itoa(freeport.Hold(t)), "optional: true"))
	systemd := listenAsSystemd(t, cmd)
	errs := new(logtest.Log)
	cmd.Stderr = errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Signal(syscall.SIGTERM)
	systemd.expect("READY=1")
	errs.Await(t, "host is ready")
	url := consoleLink.FindStringSubmatch(errs.String())[1]
	awaitResponse(t, url+"readyz", "", `"ready":false`)
}

func TestSystemdIsNotNotifiedOfAFailedStartup(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"a required broker is down":    withBroker("127.0.0.1:"+strconv.Itoa(freeport.Hold(t)), "optional: false"),
		"the journal cannot be opened": fileService + "journal: {path: /dev/null/journal.db}\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd := unitCommand(t, text)
			systemd := listenAsSystemd(t, cmd)
			r := finish(t, cmd)
			if !unitRestarts(t, cmd.ProcessState) {
				t.Errorf("got status %d, want one that the unit restarts:\n%s", r.status, r.err)
			}
			systemd.expectNoMore()
		})
	}
}

func TestSystemdIsNotNotifiedAfterAStopDuringStartup(t *testing.T) {
	t.Parallel()
	silent, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	cmd := unitCommand(t, withBroker(silent.Addr().String(), "optional: false"))
	systemd := listenAsSystemd(t, cmd)
	errs := new(logtest.Log)
	cmd.Stderr = errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	silent.SetDeadline(time.Now().Add(waittest.Timeout))
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil {
		t.Errorf("got %v, want status 0:\n%s", err, errs)
	}
	systemd.expectNoMore()
}

// printsNotifySocket is a service file that handles its standard input and then exits.
const printsNotifySocket = `endpoints:
  in: {transport: pipe, stdio: true}
subscriptions:
  - {from: in, name: orders, retry: local, exec: [sh, -c, 'echo "socket: ${NOTIFY_SOCKET-unset}" >&2']}
`

// systemd restarts a service that exits without a notification, even with status 0.
func TestSystemdIsNotifiedOnceByAServiceThatEndsAtOnce(t *testing.T) {
	t.Parallel()
	cmd := unitCommand(t, printsNotifySocket)
	systemd := listenAsSystemd(t, cmd)
	if r := finish(t, cmd); r.status != 0 {
		t.Fatalf("got status %d, want 0:\n%s", r.status, r.err)
	}
	systemd.expect("READY=1")
	systemd.expectNoMore()
}

func TestCommandsDoNotInheritSystemdsSocket(t *testing.T) {
	t.Parallel()
	cmd := unitCommand(t, printsNotifySocket)
	listenAsSystemd(t, cmd)
	cmd.Stdin = strings.NewReader("[orders] 1\n")
	if r := finish(t, cmd); !strings.Contains(r.err, "socket: unset") {
		t.Errorf("the command did not print that the variable is unset:\n%s", r.err)
	}
}

func TestServiceRunsIfSystemdCannotBeNotified(t *testing.T) {
	t.Parallel()
	cmd := unitCommand(t, printsNotifySocket)
	listenAsSystemd(t, cmd).conn.Close()
	if r := finish(t, cmd); r.status != 0 || !strings.Contains(r.err, "cannot notify systemd") {
		t.Errorf("got status %d, want 0 and a warning:\n%s", r.status, r.err)
	}
}
