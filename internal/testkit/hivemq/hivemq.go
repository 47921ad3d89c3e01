// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package hivemq runs HiveMQ Community Edition for tests.
package hivemq

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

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

// Start starts a broker on loopback and stops it when the test ends. If a client publishes to one
// of the forbidden topics, the broker refuses the message and then disconnects that client.
func Start(tb testing.TB, forbidden ...string) Broker {
	tb.Helper()
	var b Broker
	daemon.Start(tb, func(s *daemon.Server) error { return b.setup(s, forbidden) })
	return b
}

func (b *Broker) setup(s *daemon.Server, forbidden []string) error {
	root, err := programtest.ModuleRoot()
	if err != nil {
		return err
	}
	jars, err := programtest.Install("jars.sh", "hivemq")
	if err != nil {
		return err
	}
	tcp, err := s.Port()
	if err != nil {
		return err
	}
	ws, err := s.Port()
	if err != nil {
		return err
	}
	b.Address = fmt.Sprintf("127.0.0.1:%d", tcp)
	b.WebSocketURL = fmt.Sprintf("ws://127.0.0.1:%d/mqtt", ws)
	if err := os.WriteFile(filepath.Join(s.Dir, "config.xml"), fmt.Appendf(nil, config, tcp, ws), 0o600); err != nil {
		return err
	}
	cmd := exec.Command("java", "-Xmx1g", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.io.tmpdir="+s.Dir,
		"-cp", jars+"/*", filepath.Join(root, "internal/testkit/hivemq/Launcher.java"), s.Dir)
	cmd.Args = append(cmd.Args, forbidden...)
	cmd.Dir = s.Dir
	s.Command = func() *exec.Cmd { return cmd } // the broker is never restarted
	s.Ready = s.HasLogged("HiveMQ is ready")
	_, err = cmd.StdinPipe() // the launcher exits when its stdin closes, so it cannot outlive the test process
	return err
}
