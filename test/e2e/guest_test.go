// SPDX-License-Identifier: Apache-2.0

//go:build integration && emulation && unix

package e2e

import (
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

const (
	isReady    = "longshore status 127.0.0.1:9090"
	unitCgroup = "/sys/fs/cgroup/system.slice/longshore.service"
	// pluginPID prints the process ID of one of the unit's plugins.
	pluginPID = "pgrep --oldest --parent $(systemctl show -P MainPID longshore)"
)

// streamFile passes the gateway's messages through a stream file. It has no journal, so the file holds
// the only copy of each message that the service has acked.
const streamFile = `
endpoints:
  local:
    transport: mqtt
    settings: {url: "mqtt://127.0.0.1:1883", client_id: gateway, session_expiry: 7d}
  file:
    transport: file
    settings: {path: sensors.ss}
  uplink:
    transport: mqtt
    optional: true
    settings: {url: "${env:UPLINK_URL}", client_id: site1}
defaults: {lossy: true}
subscriptions:
  - from: local
    name: "sensors/#"
    options: {filter: true}
    forward: {to: file, name_template: "{name/-1}"}
    retry: local
  - from: file
    name: "*"
    options: {group: uplink}
    forward: {to: uplink, name_template: "site1/sensors/room/{name}"}
`

func TestGuestLosesNoAckedMessageInAPowerCut(t *testing.T) {
	t.Run("gateway", func(t *testing.T) {
		s := newGuestSite(t)
		testPowerCuts(s, s.gatewayFile())
	})
	t.Run("stream file", func(t *testing.T) {
		s := newGuestSite(t)
		testPowerCuts(s, s.withLocalBroker(streamFile))
	})
}

func testPowerCuts(s *guestSite, file string) {
	s.installUnit(file)
	s.checkForwarding()

	s.t.Log("cut the power while the uplink is down")
	s.uplink.Refuse()
	s.uplink.Cut()
	s.cutPower(func() {
		s.sendUntilAcked(backlog)
		s.ledger.allowRepeats(0, s.sent)
	})

	s.t.Log("cut the power in the middle of the drain")
	s.cutPower(func() {
		s.uplink.Pace(proxy.ToServer, 25*sendInterval)
		s.uplink.Resume()
		s.until("half of the backlog arrives", func() bool { return s.ledger.distinct() >= s.sent-backlog/2 })
		s.send(sensors)
		s.ledger.allowRepeats(0, s.sent)
	})
	s.uplink.Pace(proxy.ToServer, 0)
	s.checkForwarding()
}

func TestGuestUnitRestartsUnlessTheFileIsInvalid(t *testing.T) {
	s := newGuestSite(t)
	s.installUnit(s.gatewayFile())
	s.checkForwarding()

	t.Log("kill a plugin")
	s.run("kill -KILL $(" + pluginPID + ")")
	s.checkRecovery()
	s.expectUnit("NRestarts", "0")

	t.Log("kill the host")
	s.run("systemctl kill --kill-whom=main --signal=KILL longshore")
	s.checkRecovery()
	s.expectUnit("NRestarts", "1")

	t.Log("stop and start")
	s.run("systemctl stop longshore")
	s.expectUnit("Result", "success")
	s.expect("pgrep --count --uid longshore || true", "0")
	s.send(sensors)
	s.run("systemctl start longshore")
	s.checkForwarding()

	t.Log("reboot with a backlog")
	s.uplink.Refuse()
	s.uplink.Cut()
	s.sendUntilAcked(backlog)
	s.reboot()
	s.uplink.Resume()
	s.checkForwarding()

	t.Log("restart with an invalid service file")
	s.run("echo 'no_such_field: true' >>/etc/longshore/service.yaml")
	if _, err := s.try("systemctl restart longshore"); err == nil {
		t.Fatal("systemctl restart succeeded with an invalid service file")
	}
	s.expectUnit("ExecMainStatus", "78")
	s.expectUnit("SubState", "failed") // a unit that will restart is in "auto-restart"
	s.await("journalctl -u longshore | grep no_such_field")
}

func TestGuestUnitDrainsABacklogAboveItsMemoryLimit(t *testing.T) {
	const messages, size = 320, 500_000
	s := newGuestSite(t)
	s.write("/etc/systemd/system/longshore.service.d/memory.conf", "[Service]\nMemoryMax=128M")
	s.installUnit(s.gatewayFile())

	s.run("systemctl stop longshore")
	for ; s.sent < messages; s.sent++ {
		// The ledger reads a payload as a number, so zeros pad it.
		s.devices.Publish(sensorTopic(s.sent), fmt.Appendf(nil, "%0*d", size, s.sent), false)
	}
	s.devices.Flush()
	s.ledger.allowRepeats(0, s.sent) // under emulation, a connection may miss its keepalive
	s.run("systemctl start longshore")
	s.until("the messages arrive", func() bool {
		s.expect("grep -w oom_kill /proc/vmstat", "oom_kill 0")
		return s.ledger.distinct() == s.sent
	})
	s.expect("cat "+unitCgroup+"/memory.max", strconv.Itoa(128<<20))

	t.Log("let the kernel kill a plugin")
	s.run("echo 1000 >/proc/$(" + pluginPID + ")/oom_score_adj; echo f >/proc/sysrq-trigger")
	s.await("grep -x 'oom_kill 1' " + unitCgroup + "/memory.events")
	s.checkRecovery()
	s.expectUnit("NRestarts", "0")
}

// standInImages starts Docker, and creates the base images that the guest cannot pull.
// Compiling is too slow under emulation, so their go command copies programs that were built outside.
const standInImages = `
systemctl start docker
docker import /srv/base-image.tar debian:13-slim
tar -c --files-from /dev/null | docker import - gcr.io/distroless/static-debian13
mkdir golang
cat >golang/go <<'EOF'
#!/bin/sh
case $1 in
install) install -D -t "$GOBIN" programs/* ;;
build) install -D -t "$3" programs/* ;;
esac
EOF
chmod +x golang/go
printf 'FROM debian:13-slim\nCOPY go /usr/local/bin/\n' | docker build -t golang:1.27 -f - golang
`

func TestGuestContainerRunsAgainAfterDockerRestarts(t *testing.T) {
	s := newGuestSite(t)
	s.run(standInImages)
	s.write("files/config/service.yaml", replace(t, s.gatewayFile(), "${env:UPLINK_URL}", s.uplinkURL()))
	commands := fromManual(t, "reference/deployment.md", "sh", "docker run")
	s.run("cd files\n" + replace(t, commands, "docker run", "docker run --detach --name gateway"))
	s.await("docker exec gateway " + isReady)
	s.checkForwarding()
	s.await("docker inspect -f '{{.State.Health.Status}}' gateway | grep -x healthy")

	t.Log("restart Docker")
	s.run("systemctl restart docker")
	s.expect("docker inspect -f '{{.State.Status}}' gateway", "running")
	s.await("docker exec gateway " + isReady)
	s.checkForwarding()

	s.run("docker stop gateway")
	s.expect("docker wait gateway", "0")
}

func TestGuestShopImageBecomesReady(t *testing.T) {
	database, err := url.Parse(postgres.New(t).Database(t))
	if err != nil {
		t.Fatal(err)
	}
	g := startGuest(t, []string{"./examples/shop", cliPackage, pluginPackage("postgres")}, database.Host)
	g.run(standInImages)
	g.run("cd files; docker build -f examples/shop/deploy/Dockerfile -t shop .")
	// These options stand for the container's settings in kubernetes.yaml.
	g.run(fmt.Sprintf(`docker run --detach --name shop --read-only --tmpfs /tmp --cap-drop ALL --memory 256m \
		--env GOMEMLIMIT=110MiB --env 'DATABASE_URL=%s' shop run --admin 0.0.0.0:9090`, fromGuest(database.String())))
	g.await("docker exec shop " + isReady)
	g.run("docker stop --time 30 shop")
	g.expect("docker wait shop", "0")
}

// guestSite is a site whose gateway runs in a guest. The brokers and the ledger stay outside.
type guestSite struct {
	*site
	*guest
	t *testing.T
}

func newGuestSite(t *testing.T) *guestSite {
	s := newSite(t)
	programs := []string{cliPackage, pluginPackage("mqtt"), pluginPackage("file")}
	return &guestSite{t: t, site: s, guest: startGuest(t, programs, s.localLink.Address(), s.uplink.Address())}
}

// gatewayFile returns the gateway guide's service file. Only the local broker's address differs.
func (s *guestSite) gatewayFile() string {
	return s.withLocalBroker(fromManual(s.t, "guides/gateway.md", "yaml", "endpoints:"))
}

func (s *guestSite) withLocalBroker(file string) string {
	return replace(s.t, file, "127.0.0.1:1883", fromGuest(s.localLink.Address()))
}

func (s *guestSite) uplinkURL() string { return "mqtt://site1:secret@" + fromGuest(s.uplink.Address()) }

// installUnit follows deployment.md in a directory like a release archive, and waits until the service is ready.
func (s *guestSite) installUnit(file string) {
	s.t.Helper()
	s.write("/path/to/service.yaml", file)
	s.write("/etc/longshore/env", "UPLINK_URL="+s.uplinkURL())
	s.run("chmod 600 /etc/longshore/env; cp files/deploy/longshore.service files/programs")
	s.run("cd files/programs\n" + fromManual(s.t, "reference/deployment.md", "sh", "systemctl enable"))
	s.await(isReady)
}

func (s *guestSite) expectUnit(property, want string) {
	s.t.Helper()
	s.expect("systemctl show -P "+property+" longshore", want)
}

// sendUntilAcked sends n messages, and waits until the gateway has acked them.
func (s *guestSite) sendUntilAcked(n int) {
	s.t.Helper()
	acks := func() int { return s.localLink.Count(proxy.ToServer, proxy.Puback) }
	before := acks()
	s.send(n)
	s.until("the messages are acked", func() bool { return acks() >= before+n })
}

// checkForwarding sends a message on each topic. It checks that all messages so far have arrived,
// and that each topic ends on its newest.
func (s *guestSite) checkForwarding() {
	s.t.Helper()
	s.sendUntilAcked(sensors)
	s.until("the messages arrive", func() bool { return s.ledger.distinct() == s.sent })
	s.ledger.checkNewest(s.sent)
}

// checkRecovery is like checkForwarding after a kill, which may repeat messages.
func (s *guestSite) checkRecovery() {
	s.t.Helper()
	s.ledger.allowRepeats(0, s.sent+sensors)
	s.checkForwarding()
}

// fromManual returns the first code block of a page that has the language and contains the text.
func fromManual(t *testing.T, page, language, text string) string {
	t.Helper()
	markdown := filetest.Text(t, filepath.Join(checkout, "docs", page))
	for _, block := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(markdown, -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("%s has no %s block with %q", page, language, text)
	return ""
}

// replace is like strings.ReplaceAll, but fails the test if there is nothing to replace.
func replace(t *testing.T, text, old, replacement string) string {
	t.Helper()
	if !strings.Contains(text, old) {
		t.Fatalf("found no %q in:\n%s", old, text)
	}
	return strings.ReplaceAll(text, old, replacement)
}
