// SPDX-License-Identifier: Apache-2.0

//go:build integration && emulation && unix

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	// guestTimeout limits a boot or a script. The slowest builds an image, under emulation on a busy machine.
	guestTimeout = 20 * time.Minute
	// guestPatience limits the wait for an event, in the guest's seconds.
	guestPatience = 180

	// outsideHost is the address at which a guest reaches the test's servers.
	outsideHost = "10.0.2.100"

	kernelArguments = "root=/dev/nvme0n1 rw rootwait console=ttyS0 loglevel=3" +
		// Writeback waits for an hour, so a power cut loses everything that was not synced.
		" sysctl.vm.dirty_writeback_centisecs=360000 sysctl.vm.dirty_expire_centisecs=360000" +
		// These shorten the boot.
		" mitigations=off cryptomgr.notests systemd.condition_needs_update=0 systemd.mask=modprobe@.service"
)

// guest is a Debian virtual machine under qemu's software emulation. See tools/guest.sh.
type guest struct {
	t         *testing.T
	image     string // the directory that tools/guest.sh built
	sshPort   int
	sshSocket string
	qemu      *daemon.Server
}

// startGuest boots a new guest, whose directory /root/files has the given programs and the checkout's
// deployment files. It can connect only to the given loopback addresses; see fromGuest.
func startGuest(t *testing.T, programs []string, servers ...string) *guest {
	image, err := programtest.Install("guest.sh")
	if err != nil {
		t.Fatal(err)
	}
	g := &guest{t: t, image: image, sshPort: freeport.Hold(t), sshSocket: filepath.Join(tempdir.Short(t), "ssh")}
	disk := filepath.Join(t.TempDir(), "disk.qcow2")
	mustRun(t, exec.Command("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", filepath.Join(image, "root.img"), disk))
	files := archiveForGuest(t, programs)

	network := fmt.Sprintf("user,model=virtio-net-pci,restrict=on,hostfwd=tcp:127.0.0.1:%d-:22", g.sshPort)
	for _, address := range servers {
		network += fmt.Sprintf(",guestfwd=tcp:%s-cmd:socat - TCP:%s", fromGuest(address), address)
	}
	g.qemu = daemon.Start(t, func(s *daemon.Server) error {
		s.Command = func() *exec.Cmd {
			return exec.Command("qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot",
				"-accel", "tcg", "-m", "1G", "-nic", network,
				"-icount", "shift=1", // the guest's clock counts its instructions, so its timeouts hold on a busy machine
				"-kernel", filepath.Join(image, "vmlinuz"), "-append", kernelArguments,
				"-drive", "if=none,id=root,file="+disk, "-device", "nvme,serial=root,drive=root",
				"-drive", "if=virtio,format=raw,readonly=on,file="+files)
		}
		s.Ready = func(context.Context) error { return nil } // awaitBoot has a longer timeout
		return nil
	})
	g.awaitBoot()
	t.Cleanup(g.logIfFailed)
	g.run("modprobe virtio_blk; mkdir files; tar -xf /dev/vda -C files")
	return g
}

// archiveForGuest returns a tar file, which the guest reads as a disk because SSH is slow under emulation.
func archiveForGuest(t *testing.T, programs []string) string {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "programs"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := programtest.BuildInto(filepath.Join(dir, "programs"), programs...); err != nil {
		t.Fatal(err)
	}
	archive := filepath.Join(dir, "files.tar")
	mustRun(t, exec.Command("tar", "-cf", archive, "--mode", "a+rX", "-C", checkout, "Makefile", "deploy", "examples/shop/deploy", "-C", dir, "programs"))
	return archive
}

// fromGuest rewrites the loopback addresses in a string, so that a guest can connect to them.
func fromGuest(text string) string { return strings.ReplaceAll(text, "127.0.0.1", outsideHost) }

// try runs a bash script as root until its first error, and returns its output.
func (g *guest) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), guestTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "ssh", "-F", "none", "-i", filepath.Join(g.image, "key"), "-p", strconv.Itoa(g.sshPort),
		"-o", "BatchMode=yes", "-o", "IdentityAgent=none", "-o", "LogLevel=error",
		"-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		// A login takes seconds under emulation, so all scripts share one connection. It ends with qemu.
		"-o", "ControlMaster=auto", "-o", "ControlPersist=yes", "-o", "ControlPath="+g.sshSocket,
		"root@127.0.0.1", "set -e\n"+script).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// run is like try, but fails the test if the script fails.
func (g *guest) run(script string) string {
	g.t.Helper()
	out, err := g.try(script)
	if err != nil {
		g.t.Fatalf("in the guest: %s: %v\n%s", script, err, out)
	}
	return out
}

// expect checks the output of a script.
func (g *guest) expect(script, want string) {
	g.t.Helper()
	if got := g.run(script); got != want {
		g.t.Fatalf("in the guest: %s printed %q, want %q", script, got, want)
	}
}

// until waits until done returns true. It counts the guest's seconds, which are longer on a busy machine.
func (g *guest) until(what string, done func() bool) {
	g.t.Helper()
	for range guestPatience {
		if done() {
			return
		}
		g.run("sleep 1")
	}
	g.t.Fatalf("timed out waiting until %s", what)
}

// await repeats a script until it succeeds.
func (g *guest) await(script string) {
	g.t.Helper()
	g.until(script+" succeeds", func() bool {
		_, err := g.try(script)
		return err == nil
	})
}

func (g *guest) write(path, content string) {
	g.t.Helper()
	g.run(fmt.Sprintf("mkdir -p %s\ncat >%s <<'EOF'\n%s\nEOF", filepath.Dir(path), path, content))
}

// reboot shuts the guest down cleanly, and boots it again.
func (g *guest) reboot() {
	g.t.Helper()
	_, _ = g.try("systemctl reboot") // the shutdown may close the connection first
	select {
	case <-g.qemu.Process.Exited():
	case <-time.After(guestTimeout):
		g.t.Fatal("the guest did not shut down")
	}
	g.boot()
}

// cutPower kills qemu, which loses the guest's page cache, and boots the guest again.
// It calls before to bring the test to the moment of the cut.
func (g *guest) cutPower(before func()) {
	g.t.Helper()
	g.run("rm -f unsynced; sync; echo data >unsynced")
	before()
	g.qemu.Process.Kill()
	g.boot()
	if _, err := g.try("test -s unsynced"); err == nil {
		g.t.Fatal("an unsynced file survived the power cut, so the cut proves nothing")
	}
}

func (g *guest) boot() {
	g.t.Helper()
	if err := g.qemu.Start(); err != nil {
		g.t.Fatal(err)
	}
	g.awaitBoot()
}

func (g *guest) awaitBoot() {
	g.t.Helper()
	booted := waittest.Within(guestTimeout, func() bool {
		select {
		case <-g.qemu.Process.Exited():
			g.t.Fatal("qemu exited during the boot")
		default:
		}
		if !strings.Contains(g.qemu.Output(), "multi-user.target") {
			return false
		}
		_, err := g.try("true")
		return err == nil
	})
	if !booted {
		g.t.Fatal("the guest did not boot")
	}
}

func (g *guest) logIfFailed() {
	if g.t.Failed() {
		out, _ := g.try(`journalctl --no-pager -n 60 -u longshore -u docker
			if systemctl -q is-active docker; then docker ps -aq | xargs -rn1 docker logs -n 30; fi`)
		g.t.Logf("the guest's log:\n%s", out)
	}
}
