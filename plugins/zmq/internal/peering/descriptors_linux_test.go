// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"
	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// inSubprocess reruns the test in a child process, where it may change process-wide state.
// It returns true in the child and false in the parent.
func inSubprocess(t *testing.T, change func(*exec.Cmd)) bool {
	t.Helper()
	t.Parallel()
	const mark = "LONGSHORE_TEST_ALONE"
	if os.Getenv(mark) == t.Name() {
		return true
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.count=1")
	cmd.Env = append(os.Environ(), mark+"="+t.Name())
	if change != nil {
		change(cmd)
	}
	out, err := cmd.CombinedOutput()
	if cmd.Process == nil && errors.Is(err, os.ErrPermission) {
		t.Skip(err)
	}
	if err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
	if strings.Contains(string(out), "--- SKIP") {
		t.Skip(string(out))
	}
	return false
}

// When the process runs out of file descriptors, the listener warns once a second and retries with pauses.
// It accepts connections again when descriptors are freed.
func TestAcceptRecoversFromDescriptorExhaustion(t *testing.T) {
	if !inSubprocess(t, nil) {
		return
	}
	s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0"))
	address := s.Addresses()[0]
	early := dialAs(t, address, zmq4.Push)
	s.peers(t, 1)
	limit := unix.Rlimit{Cur: uint64(leaktest.Descriptors(t) + 10), Max: 1 << 10}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	var taken []net.Conn
	// Wait for an accept error too. A dial can fail just because accept briefly holds the last descriptor.
	waittest.Until(t, "both sides are out of descriptors", func() bool {
		nc, err := net.Dial("tcp", strings.TrimPrefix(address, "tcp://"))
		if err != nil {
			return s.Counters().AcceptErrors > 0
		}
		taken = append(taken, nc)
		return false
	})
	if len(taken) == 0 {
		t.Fatal("no descriptor was left to dial with")
	}
	waittest.Until(t, "a second line", func() bool {
		return len(s.log.Lines("cannot accept connections", "too many open files", "raise the limit")) >= 2
	})
	expectWarning(t, s, began, "cannot accept connections")
	if n := s.Counters().AcceptErrors; n > int64(40*(1+time.Since(began)/time.Second)) {
		t.Errorf("%d accept attempts in %v, want pauses between them", n, time.Since(began))
	}
	send(t, early, "m1")
	waittest.Until(t, "a message from the connected peer", func() bool { return s.received() == 1 })
	for _, nc := range taken {
		nc.Close()
	}
	late := dialAs(t, address, zmq4.Push)
	send(t, late, "m2")
	waittest.Until(t, "a message of a later peer", func() bool { return s.received() == 2 })
}

// A machine that vanishes is detected because it stops sending TCP acknowledgements.
// The test runs in its own network namespace, and takes the only interface down.
func TestVanishedMachineIsDetected(t *testing.T) {
	ids := []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
	if !inSubprocess(t, func(cmd *exec.Cmd) {
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWUSER, UidMappings: ids}
	}) {
		return
	}
	if err := loopback(true); err != nil {
		t.Skipf("cannot set up a network namespace: %v", err)
	}
	const limit = 900 * time.Millisecond
	s := &fixture{log: &logtest.Log{}}
	p, err := start(t.Context(), s.config(zmq4.Push, withBind(t, "tcp://127.0.0.1:0")), tcpProbing{interval: limit / 9, ackTimeout: limit})
	if err != nil {
		t.Fatal(err)
	}
	s.Peering = p
	defer s.end(t)
	dialAs(t, s.Addresses()[0], zmq4.Pull)
	s.peers(t, 1)
	waittest.Until(t, "the handshake is acknowledged", func() bool {
		_, outstanding := lastAckAge(s.Peers()[0].Conn.NetConn())
		return !outstanding
	})
	if err := loopback(false); err != nil {
		t.Fatal(err)
	}
	time.Sleep(limit * 3 / 2) // an idle peer has no unacknowledged data, so it must stay connected past the timeout
	if s.Counters().Peers != 1 {
		t.Fatal("an idle peer was disconnected")
	}
	push(s.Peers()[0], "m1", sendqueue.Ticket{})
	began := time.Now()
	s.peers(t, 0)
	if took := time.Since(began); took < limit {
		t.Errorf("the peer was disconnected after %v, want at least %v", took, limit)
	}
	waittest.Until(t, "a line", func() bool {
		return len(s.log.Lines("level=WARN", "no TCP acknowledgement from the peer for 900ms")) == 1
	})
}

// loopback turns the loopback interface on or off.
func loopback(on bool) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	r, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	if on {
		r.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	} else {
		r.SetUint16(0)
	}
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, r)
}
