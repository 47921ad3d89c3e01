// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package hivemq runs HiveMQ Community Edition for tests.
package hivemq

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// startTimeout limits the broker's startup. It is long enough for a busy machine.
const startTimeout = 5 * time.Minute

// config is the template of config.xml. It overrides HiveMQ's defaults of listening on
// all interfaces and sending usage statistics.
const config = `<?xml version="1.0"?>
<hivemq>
  <listeners>
    <tcp-listener><port>%d</port><bind-address>127.0.0.1</bind-address></tcp-listener>
    <websocket-listener>
      <port>%d</port><bind-address>127.0.0.1</bind-address><path>/mqtt</path>
      <subprotocols><subprotocol>mqtt</subprotocol></subprotocols>
    </websocket-listener>
  </listeners>
  <anonymous-usage-statistics><enabled>false</enabled></anonymous-usage-statistics>
  <persistence><mode>in-memory</mode></persistence>
  <mqtt><queued-messages><max-queue-size>1000000</max-queue-size></queued-messages></mqtt>
  <security><payload-format-validation><enabled>true</enabled></payload-format-validation></security>
</hivemq>
`

// Broker is a running broker that admits anonymous clients.
type Broker struct {
	Address      string // host and port
	WebSocketURL string
}

// Start starts a broker on loopback and stops it when the test ends.
func Start(tb testing.TB) Broker {
	tb.Helper()
	root, err := programtest.ModuleRoot()
	if err != nil {
		tb.Fatal(err)
	}
	jars, err := programtest.Install("jars.sh", "hivemq")
	if err != nil {
		tb.Fatal(err)
	}
	dir, tcp, ws := tb.TempDir(), freeport.Hold(tb), freeport.Hold(tb)
	if err := os.WriteFile(filepath.Join(dir, "config.xml"), fmt.Appendf(nil, config, tcp, ws), 0o600); err != nil {
		tb.Fatal(err)
	}
	cmd := exec.Command("java", "-Xmx1g", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.io.tmpdir="+dir,
		"-cp", jars+"/*", filepath.Join(root, "internal/testkit/hivemq/Launcher.java"), dir)
	cmd.Dir = dir
	run(tb, cmd)
	return Broker{fmt.Sprintf("127.0.0.1:%d", tcp), fmt.Sprintf("ws://127.0.0.1:%d/mqtt", ws)}
}

func run(tb testing.TB, cmd *exec.Cmd) {
	tb.Helper()
	_, inErr := cmd.StdinPipe() // the launcher exits when its stdin closes, so it cannot outlive the test process
	stdout, outErr := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		tb.Fatalf("start HiveMQ: %v; run make needs", err)
	}
	var output strings.Builder
	ready, exited := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(exited)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			output.WriteString(lines.Text() + "\n")
			if lines.Text() == "ready" {
				close(ready)
			}
		}
		_ = cmd.Wait() // the process is killed, so its exit status does not matter
	}()
	tb.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-exited
		if tb.Failed() {
			tb.Logf("HiveMQ's output:\n%s", &output)
		}
	})
	timeout := time.NewTimer(startTimeout)
	defer timeout.Stop()
	select {
	case <-ready:
	case <-exited:
		tb.Fatal("HiveMQ exited at startup; run make needs")
	case <-timeout.C:
		tb.Fatalf("HiveMQ did not start within %v", startTimeout)
	}
}
