// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"

	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/hooks/auth"
	"github.com/mochi-mqtt/server/v2/listeners"

	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestForwardTemplateStopsAtTheKeyLimitOfAStreamFile(t *testing.T) {
	t.Parallel()
	r := run(t, service(t, `
x-split: &split
  from: in
  forward: {to: disk, name_template: "copy.{name}"}
  dead_letter: {to: in, name: dead}
  retry_to: {to: in, name: again}
endpoints:
  in: {transport: pipe, stdio: yes}
  disk:
    transport: file
    settings: {path: ~/a.ss, max_keys: "${env:LONGSHORE_TEST_KEYS:-2}", end_with_eos: yes, rotate: {bytes: 10MB, age: 1d}}
subscriptions: [{<<: *split, name: a}, {<<: *split, name: b}, {<<: *split, name: c}]
`), strings.Repeat("[a] x\n[b] x\n[c] x\n", 2))
	if r.status != 6 || len(payloadsByKey(t, r.out)["dead"]) != 2 || !strings.Contains(r.err, "max_keys") {
		t.Errorf("got %+v, want only the two messages of the third key dead-lettered", r)
	}
}

func TestManyUnknownSettingsAreCounted(t *testing.T) {
	t.Parallel()
	settings := ""
	for i := range 15 {
		settings += fmt.Sprintf("k%d: 1, ", i)
	}
	r := run(t, service(t, "endpoints: {in: {transport: pipe, stdio: true, settings: {"+settings+"}}}\nsubscriptions: [{from: in, name: a, exec: cat}]"), "")
	if r.status == 0 || strings.Count(r.err, "settings.k") != 10 || !strings.Contains(r.err, ": 5 more not shown") {
		t.Errorf("got %+v", r)
	}
}

func TestRetriedMessageReachesItsDeviceAndSecretsStayOutOfTheLog(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	broker := mochi.New(&mochi.Options{InlineClient: true, Logger: slog.New(slog.DiscardHandler)})
	defer l.Close() // closing the listener is enough, because the client disconnects on exit
	check(broker.AddHook(new(auth.Hook), &auth.Options{Ledger: &auth.Ledger{Auth: auth.AuthRules{{Password: "hush-hush", Allow: true}}}}))
	check(broker.AddListener(listeners.NewNet("test", l)))
	check(broker.Serve())
	check(broker.Publish("requests/7", []byte("reboot"), true, 1))

	cmd, errs := command(t, "run", "--log-level", "debug", service(t, `
secrets: {mqtt: "${env:SECRET_FILE}"}
endpoints:
  broker:
    transport: mqtt
    settings: {url: "mqtt://${env:ADDRESS}", client_id: a, session_expiry: 1h, username: "${USER}", password: "${secret:mqtt}"}
subscriptions:
  - from: broker
    name: requests/+
    options: {filter: yes, retain_handling: always}
    exec: sh -c 'test "$LONGSHORE_ATTEMPT" = 2 && cat'
    max_attempts: 2
    lossy: true
    retry_to: {to: broker, keep_name: true}
    forward: {to: broker, name_template: "devices/{name/2}/cmd", options: {retain: yes}}
`)), new(logtest.Log)
	cmd.Env, cmd.Stderr = append(cmd.Env, "ADDRESS="+l.Addr().String(), "SECRET_FILE="+service(t, "hush-hush\n")), errs
	check(cmd.Start())
	errs.Await(t, "host is ready")
	waittest.Until(t, "the command is retained", func() bool {
		m, _ := broker.Topics.Retained.Get("devices/7/cmd")
		return string(m.Payload) == "reboot"
	})
	check(cmd.Process.Signal(syscall.SIGTERM))
	check(cmd.Wait())
	if got := errs.String(); strings.Contains(got, "hush") || !strings.Contains(got, "write ${env:USER}") {
		t.Errorf("want a warning about ${USER} and no password:\n%s", got)
	}
}
