// SPDX-License-Identifier: Apache-2.0

//go:build integration && emulation

package windows

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestDemo(t *testing.T) {
	if out := longshore(t, t.TempDir(), "demo"); !strings.Contains(out, "the plugin restarted and redelivered it") {
		t.Errorf("the demo did not survive its kill:\n%s", out)
	}
}

func TestServiceKeepsItsRetriesThroughKills(t *testing.T) {
	relay := buildOutsideTheCheckout(t, "testdata/relay.go")
	t.Run("SQLite", func(t *testing.T) { testKills(t, relay, "relay.db") })
	t.Run("PostgreSQL", func(t *testing.T) { testKills(t, relay, postgres.New(t).Database(t)) })
}

func buildOutsideTheCheckout(t *testing.T, source string) (program string) {
	root, err := filepath.Abs(checkout)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	const module = "github.com/longshore-go/longshore"
	// With the checkout's requirements, the build needs no network.
	requirements := strings.Replace(filetest.Text(t, root+"/go.mod"), module, "relay", 1)
	filetest.Write(t, dir+"/go.mod", fmt.Sprintf("%s\nrequire %s v0.0.0\nreplace %[2]s => %q\n", requirements, module, root))
	filetest.Write(t, dir+"/go.sum", filetest.Read(t, root+"/go.sum"))
	filetest.Write(t, dir+"/main.go", filetest.Read(t, source))
	build := exec.Command("go", "build", "-C", dir)
	build.Env = slices.Concat(os.Environ(), programtest.GoEnv(t), []string{"GOOS=windows"})
	output(t, build)
	return dir + "/relay.exe"
}

func testKills(t *testing.T, relay, journal string) {
	dir := t.TempDir()
	broker := mosquitto.Start(t, mosquitto.Config{})
	published := broker.Subscribe(1, []string{"readings"})
	address := fmt.Sprintf("tcp://127.0.0.1:%d", freeport.Hold(t))
	run := func(env ...string) (log func() string) {
		cmd := wine(t, dir, relay)
		cmd.Env = slices.Concat(cmd.Env, env, []string{"JOURNAL=" + journal, "ZMQ_BIND=" + address, "MQTT_URL=" + broker.URL()})
		return start(t, cmd)
	}
	var log func() string
	// Only a message that was stored gets a second attempt.
	sendUntilStored := func(reading string) {
		longshore(t, dir, "pub", "-t", "zmq", "-s", "pattern=queue", "-s", "connect="+address, "-s", "peer_wait=10s", "readings", reading)
		waittest.Until(t, "a retry of "+reading, func() bool { return strings.Contains(log(), "retrying "+reading) })
	}

	log = run("FAIL=1")
	waittest.Until(t, "the service has started", func() bool { return strings.Contains(log(), "host is ready") })
	sendUntilStored("first")

	t.Log("kill a plugin")
	kill(t, "longshore-transport-zmq.exe")
	waittest.Count(t, "plugin starts", 4, func() int { return strings.Count(log(), "plugin process started") })
	sendUntilStored("second")

	t.Log("kill the host")
	if n := runningPlugins(t); n != 3 {
		t.Fatalf("got %d plugins, want 3", n)
	}
	kill(t, "relay.exe")
	waittest.Until(t, "no plugin is left", func() bool { return runningPlugins(t) == 0 })

	run()
	want := []string{"first", "second"}
	var got []string
	for _, m := range published.Messages(len(want)) {
		got = append(got, string(m.Payload))
	}
	slices.Sort(got)
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("MQTT (-got +want):\n%s", diff)
	}
	got = strings.Fields(longshore(t, dir, "sub", "-t", "file", "-s", "path=readings.ss", "--option", "replay=true", "-o", "raw", "readings"))
	slices.Sort(got)
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("stream file (-got +want):\n%s", diff)
	}
	kill(t, "relay.exe")
	waittest.Until(t, "no plugin is left", func() bool { return runningPlugins(t) == 0 })
}
