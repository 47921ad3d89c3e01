// SPDX-License-Identifier: Apache-2.0

//go:build integration && emulation && unix

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// TestArm runs Arm programs under qemu-user. That shows mistakes in word size and alignment, but not
// those that need Arm's weaker memory ordering.
func TestArm(t *testing.T) {
	for _, arch := range []struct{ name, emulator string }{
		{"arm64", "qemu-aarch64-static"},
		{"arm", "qemu-arm-static"},
	} {
		t.Run(arch.name, func(t *testing.T) {
			longshore := buildForArm(t, arch.name, arch.emulator)
			t.Run("demo", func(t *testing.T) { mustRun(t, exec.Command(longshore, "demo")) })
			t.Run("gateway", func(t *testing.T) { testGatewayThroughAKillAndACut(t, longshore) })
		})
	}
}

// buildForArm builds the CLI and the demo's plugins, and wraps each in a script that runs it in the
// emulator. It returns the CLI's script. Until the test ends, hosts use the plugins' scripts.
func buildForArm(t *testing.T, arch, emulator string) string {
	emulators, err := programtest.Install("qemu-user.sh")
	if err != nil {
		t.Fatal(err)
	}
	programs, scripts := t.TempDir(), t.TempDir()
	build := exec.Command("go", "build", "-C", checkout, "-o", programs, cliPackage, pluginPackage("file"), pluginPackage("zmq"), pluginPackage("mqtt"))
	build.Env = append(os.Environ(), "GOOS=linux", "GOARCH="+arch)
	build.Env = append(build.Env, programtest.GoEnv(t)...)
	mustRun(t, build)

	for _, name := range filetest.Names(t, programs) {
		script := fmt.Sprintf("#!/bin/sh\nexec '%s' '%s' \"$@\"\n", filepath.Join(emulators, emulator), filepath.Join(programs, name))
		if err := os.WriteFile(filepath.Join(scripts, name), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("LONGSHORE_PLUGIN_DIR", scripts)
	return filepath.Join(scripts, "longshore")
}

func testGatewayThroughAKillAndACut(t *testing.T, longshore string) {
	s := newSite(t)
	start := func() {
		s.gateway = startProcess(t, exec.Command(longshore, "run", serviceFile(t, s.file), "--log-format", "json"), nil)
	}

	t.Log("boot offline, and store a backlog")
	s.uplink.Refuse()
	start()
	s.localLink.Await(proxy.ToClient, proxy.Suback, 1)
	s.send(backlog)
	s.localLink.Await(proxy.ToServer, proxy.Puback, s.sent)
	s.awaitStored(s.sent)

	t.Log("kill the gateway")
	s.gateway.kill()
	s.send(sensors)
	start()
	s.awaitStored(s.sent)

	t.Log("cut the uplink in the middle of the drain")
	s.cutAfter(backlog / 2)
	s.uplink.Resume()
	s.checkDrain()
	s.checkRetained()
	s.gateway.terminate()
}
