// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// roundTrip publishes a 2 MiB message and checks that d receives it.
func (d *direct) roundTrip(name string) {
	d.t.Helper()
	s := d.subscribe(registration(d.t, name, settings.SubscribeOptions{}))
	payload := strings.Repeat("x", 2<<20)
	d.mustPublish(servicetest.Message(name, payload))
	got := d.receiveOne(s)
	if string(got.Message.Payload) != payload {
		d.t.Errorf("got %d bytes, want %d", len(got.Message.Payload), len(payload))
	}
	d.ack(s, got)
}

func TestDefaultsAdmitLargeMessagesAndGenerateClientIDs(t *testing.T) {
	t.Parallel()
	url := "tcp://" + embed(t, false).address
	first, second := connectAs(t, url, ""), connectAs(t, url, "")
	first.roundTrip("first") // with a shared client id, the second endpoint would have evicted the first
	second.roundTrip("second")
}

func TestStartupSkipsUnreachableBroker(t *testing.T) {
	t.Parallel()
	connectAs(t, fmt.Sprintf("mqtt://127.0.0.1:%d,mqtt://%s", freeport.Hold(t), embed(t, false).address), "").roundTrip("t")
}

func TestSecureWebSocketWithALPN(t *testing.T) {
	t.Parallel()
	broker, mux := embed(t, false), http.NewServeMux()
	mux.HandleFunc("/mqtt", func(w http.ResponseWriter, r *http.Request) {
		ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{"mqtt"}})
		if err != nil {
			t.Error(err)
			return
		}
		defer ws.CloseNow()
		servicetest.Expect(t, "protocols", []string{r.TLS.NegotiatedProtocol, ws.Subprotocol()}, "http/1.1", "mqtt")
		broker.server.EstablishConnection("t", websocket.NetConn(r.Context(), ws, websocket.MessageBinary))
	})
	front := httptest.NewTLSServer(mux)
	t.Cleanup(front.Close)
	set := settingsFor("wss://"+front.Listener.Addr().String(), "")
	set.TLSCA, set.TLSALPN = filepath.Join(t.TempDir(), "ca.pem"), "other, http/1.1"
	os.WriteFile(set.TLSCA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}), 0o600)
	opened(t, set, pluginapi.Usage{}).roundTrip("t")

	set.URL += "/wrong"
	_, err := tryOpen(t, set, pluginapi.Usage{})
	if f := fault(t, err); f.Transient || !strings.Contains(f.Message, "404") || f.Diagnostics[0].Path != "url" {
		t.Errorf("wrong path: got %+v", f)
	}
}

func TestShorterSessionExpiryIsLogged(t *testing.T) {
	t.Parallel()
	broker := embedWith(t, func(p *packets.Properties) { p.SessionExpiryInterval, p.SessionExpiryIntervalFlag = 60, true })
	d := connectAs(t, "mqtt://"+broker.address, "shop", persistentSession)
	if len(d.log.Lines("level=WARN", "session_expiry=1h", "granted=1m0s")) != 1 {
		t.Errorf("no warning in:\n%s", d.log)
	}
}

// The embedded broker echoes a message's headers in its PUBACK. The client must accept that oversized ack.
func TestPublishWithLargeHeadersIsConfirmed(t *testing.T) {
	t.Parallel()
	value := strings.Repeat("x", 60_000)
	connectAs(t, "mqtt://"+embed(t, false).address, "").mustPublish(servicetest.Message("t", "x", "a", value, "b", value))
}
