// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/faulty"
)

// flushTimeout is how long the plugin may spend storing accepted publishes after the
// host is gone.
const flushTimeout = time.Second

// exitWithHost exits the process once standard input closes, which means that the host
// is gone.
func (p *plugin) exitWithHost() {
	_, _ = io.Copy(io.Discard, os.Stdin)
	if p.behavior.Load().OutlivesHost {
		time.Sleep(faulty.OrphanLifetime)
	}
	p.closeAfterHostExit(flushTimeout)
	if dir := os.Getenv("LONGSHORE_RUN_DIR"); dir != "" && !p.behavior.Load().KeepsRunDir {
		_ = os.RemoveAll(dir)
	}
	os.Exit(0)
}

func startOrphanChild() {
	c := exec.Command("sleep", fmt.Sprint(faulty.OrphanLifetime.Seconds()))
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := c.Start(); err != nil {
		logf(levelError, "start a child: %v", err)
		return
	}
	go func() { _ = c.Wait() }()
}

// closeAfterHostExit closes the endpoint after the host is gone. It stops deliveries,
// ignores further verdicts, and stores accepted publishes within timeout.
func (p *plugin) closeAfterHostExit(timeout time.Duration) {
	p.store.hostGone.Store(true)
	p.mu.Lock()
	pub := p.activePublisher
	subs := make([]*subscription, 0, len(p.subs))
	for _, s := range p.subs {
		subs = append(subs, s)
	}
	p.mu.Unlock()
	for _, s := range subs {
		s.stop()
	}
	if pub != nil {
		pub.waitIdle(time.Now().Add(timeout))
		pub.flush()
	}
	p.store.close()
}
