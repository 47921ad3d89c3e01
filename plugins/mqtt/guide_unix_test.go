// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package mqtt_test

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// script is a running shell script from the MQTT guide.
type script struct {
	t     *testing.T
	lines chan string
}

// guideScript runs one of the scripts that the guide links to. Mosquitto's clients read the
// broker's port from their configuration files.
func guideScript(t *testing.T, b *mosquitto.Broker, name string) *script {
	t.Helper()
	dir := t.TempDir()
	for _, client := range []string{"mosquitto_pub", "mosquitto_sub", "mosquitto_rr"} {
		filetest.Write(t, filepath.Join(dir, client), "-p "+strconv.Itoa(b.Port())+"\n")
	}
	ctx, cancel := context.WithTimeout(context.Background(), servicetest.Timeout)
	cmd := exec.CommandContext(ctx, "sh", filepath.Join("testdata", "clients", name))
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a process group lets Cancel kill the whole shell pipeline
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		cancel()
		t.Fatal(err)
	}
	s := &script{t, make(chan string, 100)}
	go func() {
		defer close(s.lines)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			s.lines <- lines.Text()
		}
		_ = cmd.Wait() // an error is expected, since the cleanup kills the script
	}()
	t.Cleanup(func() {
		cancel()
		for range s.lines {
		}
	})
	return s
}

// line returns the next line that the script prints, or "" at its end.
func (s *script) line() string {
	s.t.Helper()
	return waittest.Receive(s.t, s.lines)
}

// guideEndpoint attaches the plugin to a service.
func guideEndpoint(t *testing.T, s *servicetest.Service, b *mosquitto.Broker, client string) *host.Endpoint {
	t.Helper()
	return s.Endpoint(client, host.Plugin{Name: "mqtt", Path: pluginPath(t)}, settingsFor(b.URL(), client))
}

func TestGuideFirstSteps(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{})
	s := servicetest.New(t)
	broker := guideEndpoint(t, s, b, "shipping")
	s.Handle(broker.Subscription("orders"), func(m *host.Message[[]byte]) error {
		if !strings.Contains(string(m.Value), "address") {
			return errors.New("no address")
		}
		return nil
	}, host.Forward(broker.To("addresses")), host.MaxAttempts(3), servicetest.QuickBackoff(), host.DeadLetterTo(broker.To("dead/orders")))
	s.Start()
	watch := guideScript(t, b, "watch.sh")
	b.Await(2, "Sending SUBACK")
	order := guideScript(t, b, "order.sh")
	if line := order.line(); line != "" {
		t.Errorf("order.sh prints %q", line)
	}
	servicetest.Expect(t, "runs", s.AwaitRuns(4), `orders 1 {"address": "Pier 4"}`, `orders 1 {"id": 7}`, `orders 2 {"id": 7}`, `orders 3 {"id": 7}`)
	if line, want := watch.line(), `addresses {"address": "Pier 4"} [x-tenant:acme]`; line != want {
		t.Errorf("watch.sh prints %q, want %q", line, want)
	}
	if line := watch.line(); !strings.HasPrefix(line, `dead/orders {"id": 7} [x-ruststream-retry-count:3`) || !strings.Contains(line, "no address") {
		t.Errorf("watch.sh prints %q", line)
	}
	s.Stop()
}

type (
	guideQuestion struct{ Ship string }
	guideAnswer   struct{ Berth string }
)

func TestGuideAsk(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{})
	s := servicetest.New(t)
	office := guideEndpoint(t, s, b, "office")
	host.HandleReply(office.Subscription("harbour/berths"), func(_ context.Context, m *host.Message[guideQuestion]) (guideAnswer, error) {
		return guideAnswer{"a berth for " + m.Value.Ship}, nil
	})
	s.Start()
	if got, want := guideScript(t, b, "ask.sh").line(), `{"Berth":"a berth for Thalia"}`; got != want {
		t.Errorf("ask.sh prints %q, want %q", got, want)
	}
	s.Stop()
}

func TestGuideAnswer(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{})
	guideScript(t, b, "answer.sh")
	b.Await(1, "Sending SUBACK")
	s := servicetest.New(t)
	ships := guideEndpoint(t, s, b, "ships")
	s.Start()
	for range 3 {
		got, err := host.Request[guideQuestion, guideAnswer](t.Context(), s.Host, ships.To("harbour/berths"), guideQuestion{"Thalia"}, host.WithTimeout(servicetest.Timeout))
		if err != nil || got.Berth != "pier 4" {
			t.Errorf("got %v, %v", got, err)
		}
	}
	s.Stop()
}

func TestGuideGroupMembersShareMessages(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{})
	s := servicetest.New(t)
	workers := guideEndpoint(t, s, b, "worker")
	s.Handle(workers.Subscription("orders", host.Options(settings.SubscribeOptions{Group: "workers"})), servicetest.Always(nil))
	s.Start()
	share := guideScript(t, b, "share.sh")
	b.Await(2, "Sending SUBACK")
	b.PublishAll(mosquitto.Message{Topic: "orders", QoS: 1}, "1", "2", "3", "4")
	got := []string{share.line(), share.line()}
	for _, run := range s.AwaitRuns(2) {
		got = append(got, strings.TrimPrefix(run, "orders 1 "))
	}
	slices.Sort(got)
	servicetest.Expect(t, "orders", got, "1", "2", "3", "4")
	s.Stop()
}
