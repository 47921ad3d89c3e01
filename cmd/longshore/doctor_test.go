// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/json"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/app/doctor"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

func TestStrictDoctorFailsOnlyOnRisks(t *testing.T) {
	t.Chdir(t.TempDir())
	const endpoints = `
journal: {path: absent/j.db}
defaults: {max_attempts: 3, backoff: {first: 1s, max: 1m}, dead_letter: {store: true}, on_undecodable: dead_letter, lossy: true}
endpoints:
  m: {transport: mqtt, settings: {url: "mqtt://127.0.0.1:1", client_id: a, session_expiry: 1h, clean_start: `
	sound := service(t, endpoints+`false}}
subscriptions:
  - {from: m, name: a, exec: {command: [cat]}, retry: local, by_key: k}
`)
	expect(t, 0, "warn  configuration", "doctor", "--strict", "--offline", sound)

	risky := service(t, endpoints+`true}}
subscriptions:
  - {from: m, name: a, exec: {command: [cat]}, retry: local}
  - {from: m, name: b, exec: {command: [cat]}, retry_to: {to: m, name: typo}}
`)
	expect(t, 3, "warn  risk", "doctor", "--strict", "--offline", risky)
	var report doctor.Report
	if err := json.Unmarshal([]byte(expect(t, 0, "", "doctor", "--offline", "-o=json", risky)), &report); err != nil {
		t.Fatal(err)
	}
	risks := slices.DeleteFunc(report.Checks, func(c doctor.Check) bool { return !c.Risk })
	want := []string{"endpoint m: settings.clean_start: ", "; replace retry_to with retry: local", "no subscription on endpoint m reads typo"}
	if report.Risks != len(want) || !slices.EqualFunc(risks, want, func(c doctor.Check, text string) bool { return strings.Contains(c.Detail, text) }) {
		t.Errorf("got %d risks: %v, want %q", report.Risks, risks, want)
	}
}

func TestStrictDoctorPassesOnceEachRiskIsAccepted(t *testing.T) {
	t.Chdir(t.TempDir())
	file := service(t, `
journal: {path: absent/j.db}
service_defaults: true
endpoints:
  m: {transport: mqtt, settings: {url: "mqtt://127.0.0.1:1", client_id: a, session_expiry: 1h}}
  fan: {transport: zmq, settings: {pattern: fan-out, bind: "tcp://127.0.0.1:1"}}
subscriptions:
  - {from: m, name: "a,b/#", options: {filter: true}, forward: {to: fan, name: news}}
  - {from: m, name: c, forward: {to: fan, name: news}}
`)
	strict := []string{"doctor", "--strict", "--offline", file}
	expect(t, 3, "[--accept-risk 'm/a,b/#:forward']", strict...)
	strict = append(strict, "--accept-risk", "m/a,b/#:forward")
	expect(t, 3, "[--accept-risk m/c:forward]", strict...)
	strict = append(strict, "--accept-risk", "m/c:forward")
	expect(t, 0, "[accepted: m/c:forward]", strict...)
	expect(t, 0, `found no risk named "m/d:forward"`, append(strict, "--accept-risk", "m/d:forward")...)
}

func TestDoctorDialsHTTPHandlersWithoutARequest(t *testing.T) {
	t.Chdir(t.TempDir())
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	address := server.Addr().String()
	handledBy := func(address string) string {
		return service(t, `
defaults: {lossy: true}
endpoints: {f: {transport: file, settings: {path: f.ss}}}
subscriptions:
  - {from: f, name: a, options: {group: g}, http: {url: "http://`+address+`/hush"}}
`)
	}
	expect(t, 0, address+" accepts connections", "doctor", handledBy(address))
	conn, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if n, _ := conn.Read(make([]byte, 1)); n > 0 {
		t.Error("doctor sent a request")
	}

	server.Close()
	if out := expect(t, 0, "start the server, or correct http.url", "doctor", handledBy(address)); strings.Contains(out, "hush") {
		t.Errorf("the report shows the URL's path:\n%s", out)
	}

	expect(t, 0, `correct types["b"].http.url`, "doctor", service(t, `
defaults: {lossy: true}
endpoints: {f: {transport: file, settings: {path: f.ss}}}
subscriptions:
  - {from: f, name: a, options: {group: g}, type_header: t, types: {a: {exec: cat}, b: {http: {url: "http://`+address+`"}}}}
`))

	// Go uses no proxy for loopback addresses, but does for 0.0.0.0, which is also this machine.
	proxied := command(t, "doctor", handledBy(strings.Replace(address, "127.0.0.1", "0.0.0.0", 1)))
	proxied.Env = append(proxied.Environ(), "HTTP_PROXY=http://"+address, "NO_PROXY=", "no_proxy=")
	if r := finish(t, proxied); !strings.Contains(r.out, "is reached through a proxy") {
		t.Errorf("got %+v", r)
	}
	if _, err := os.Stat("f.ss"); err == nil {
		t.Error("doctor created the stream file")
	}
}

func TestDoctorNamesWhyAnEndpointCannotConnect(t *testing.T) {
	t.Chdir(t.TempDir())
	os.WriteFile("text.ss", []byte(strings.Repeat("text", 100)), 0o600)
	out := expect(t, 3, "fail  endpoint f", "doctor", service(t, `
endpoints: {f: {transport: file, settings: {path: text.ss}}}
subscriptions:
  - {from: f, name: a, options: {group: g}, exec: {command: [cat]}, lossy: true}
`))
	if _, failure, _ := strings.Cut(out, "fail  endpoint f"); !strings.Contains(failure, "text.ss") {
		t.Errorf("the failure does not name the file:\n%s", out)
	}
}

func TestDoctorNotesThatNATSAnswersOnlyAReplyToHeader(t *testing.T) {
	programtest.Path(t, "github.com/longshore-go/longshore/plugins/nats/longshore-transport-nats")
	t.Chdir(t.TempDir())
	file := service(t, `
journal: {path: j.db}
endpoints:
  n: {transport: nats, settings: {url: "nats://127.0.0.1:1"}}
subscriptions:
  - {from: n, name: ask, options: {group: g}, exec: cat, reply: true}
`)
	expect(t, 0, "subscription ask of endpoint n: only a reply-to header is answered", "doctor", "--strict", "--offline", file)
}
