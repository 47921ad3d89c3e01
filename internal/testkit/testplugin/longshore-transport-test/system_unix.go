// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// listenRaw returns a listener and its handshake line. If outside is set, the host must refuse the address.
func listenRaw(outside bool) (lis net.Listener, line string, err error) {
	dir := os.Getenv(handshake.EnvSocketDir)
	if outside {
		dir = os.Getenv(control.EnvArg)
	}
	path := filepath.Join(dir, "raw.sock")
	lis, err = net.Listen("unix", path)
	return lis, fmt.Sprintf("1|1|unix|%s|grpc\n", path), err
}

// sleeper returns a command that runs for ten minutes.
func sleeper(newSession bool) *exec.Cmd {
	c := exec.Command("sleep", "600")
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: newSession}
	return c
}
