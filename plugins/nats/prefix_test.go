// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"fmt"
	"strings"
	"testing"

	natsgo "github.com/nats-io/nats.go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// roundTrip publishes, receives and acks a message through the transport. It then checks with the plain
// NATS client that the server has the ack.
func (f *fixture) roundTrip() {
	f.Helper()
	conn := f.connect()
	check(f.T, f.publish(conn, servicetest.Message(f.name, "1"))[0])
	sub, err := f.openOn(conn, f.name, options{Group: "g"})
	check(f.T, err)
	sub.settle(ack, sub.expect("1")...)
	waittest.Until(f, "the ack", func() bool { return f.consumerInfo().AckFloor.Stream == 1 })
}

func TestDomainReachesTheHubThroughALeafNode(t *testing.T) {
	t.Parallel()
	port, release, err := freeport.Reserve()
	check(t, err)
	t.Cleanup(func() { _ = release() })
	hub := daemon.Start(t, natsbroker.Config{Domain: "hub", Extra: fmt.Sprintf(`leafnodes { listen: "127.0.0.1:%d" }`, port)}.Setup)
	leaf := daemon.Start(t, natsbroker.Config{Domain: "edge", Extra: fmt.Sprintf(`leafnodes { remotes: [{url: "nats://127.0.0.1:%d"}] }`, port)}.Setup)
	f := fixtureAt(t, hub.URL)
	f.settings = settings.Settings{URL: settings.URL(leaf.URL), Domain: "hub", AutoCreate: true}
	finder := f.connect().(pluginapi.DestinationFinder)
	waittest.Until(t, "the hub answers", func() bool { return finder.FindDestination(t.Context(), pluginapi.Target{Name: f.name}) == nil })
	f.roundTrip()

	// Advisories also arrive from other domains, which may use the same stream and consumer names.
	for sequence, domain := range []string{"edge", "hub"} {
		advisory := fmt.Appendf(nil, `{"domain": %q, "stream_seq": %d}`, domain, sequence)
		check(t, f.js.Conn().Publish("$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES."+f.name+".g", advisory))
	}
	f.awaitLog("ERROR", "sequence=1")
	if got := f.log.Lines("sequence=0"); len(got) > 0 {
		t.Errorf("the other domain's advisory was logged: %q", got)
	}
}

func TestMistypedDomainOrPrefixIsNamed(t *testing.T) {
	t.Parallel()
	for want, set := range map[string]settings.Settings{`domain "hbu"`: {Domain: "hbu"}, `prefix "JS.hbu"`: {APIPrefix: "JS.hbu"}} {
		f := fixtureAt(t, shared.Server(t).URL)
		set.URL, set.AutoCreate = f.settings.URL, true
		conn, err := f.dial(set)
		check(t, err)
		_, bySubject := f.openOn(conn, f.name, options{Group: "g"})
		_, byStream := f.openOn(conn, f.name, options{Group: "g", Stream: f.name})
		found := conn.(pluginapi.DestinationFinder).FindDestination(t.Context(), pluginapi.Target{Name: f.name})
		for _, err := range []error{bySubject, byStream, found, f.publish(conn, servicetest.Message(f.name, "1"))[0]} {
			if got := wantTransient(t, err); !strings.Contains(got, want) {
				t.Errorf("%q lacks %s", got, want)
			}
		}
	}
}

const importingConfig = `accounts {
  SHOP: {
    jetstream: enabled
    users: [{user: owner, password: secret}]
    exports: [{service: "$JS.API.>", response_type: stream}, {service: "$JS.ACK.>"}, {service: orders}]
  }
  GUEST: {
    users: [{user: guest, password: "1/2,3", permissions: {
      subscribe: ["private.guest.>", "$JS.EVENT.ADVISORY.>"]
      publish: {deny: ["*.API.CONSUMER.MSG.NEXT.*.nopull", "*.API.STREAM.CREATE.new"]}
    }}]
    imports: [
      {service: {account: SHOP, subject: "$JS.API.>"}, to: "shop.API.>"}
      {service: {account: SHOP, subject: "$JS.ACK.>"}}
      {service: {account: SHOP, subject: orders}}
    ]
  }
}`

func TestImportedAPIWithAPrivateInbox(t *testing.T) {
	t.Parallel()
	server := daemon.Start(t, natsbroker.Config{Extra: importingConfig}.Setup)
	f := fixtureAt(t, server.URL, natsgo.UserInfo("owner", "secret"))
	f.name = "orders"
	f.settings = settings.Settings{URL: settings.URL(strings.Replace(server.URL, "nats://", "guest:1/2%2C3@", 1)), APIPrefix: "shop.API", AutoCreate: true}
	_, err := f.dial(f.settings)
	wantFault(t, err, core.FaultDenied, "subscribe to _INBOX.>", "inbox_prefix")

	f.settings.InboxPrefix = "private.guest"
	f.roundTrip()
	_, err = f.open(f.name, options{Group: "nopull"})
	wantFault(t, err, core.FaultDenied, "shop.API.CONSUMER.MSG.NEXT.orders.nopull")
	_, err = f.open("new", options{Group: "g"})
	wantFault(t, err, core.FaultDenied, "shop.API.STREAM.CREATE.new")
	for _, reserved := range []string{"private.orders", "shop.orders"} {
		_, err = f.open(reserved, options{Group: "g"})
		wantFault(t, err, core.FaultNotFound, "would capture")
	}
}

func TestDeniedPullIsFoundInTheServersOwnDomain(t *testing.T) {
	t.Parallel()
	const user = `authorization { users: [{user: a, permissions: {publish: {deny: "$JS.API.CONSUMER.MSG.NEXT.>"}}}] }` + "\nno_auth_user: a"
	f := fixtureAt(t, daemon.Start(t, natsbroker.Config{Domain: "hub", Extra: user}.Setup).URL)
	f.settings.Domain, f.settings.AutoCreate = "hub", true
	_, err := f.open(f.name, options{Group: "g"})
	wantFault(t, err, core.FaultDenied, "$JS.API.CONSUMER.MSG.NEXT.")
}
