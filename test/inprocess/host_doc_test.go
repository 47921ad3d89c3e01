// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"context"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"

	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/hooks/auth"
	"github.com/mochi-mqtt/server/v2/listeners"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/mqtt"
)

// The example in the comment of package host runs on the real MQTT transport, which
// validates its settings. Only the broker's address is replaced.
func TestPackageExampleHandlesAnOrder(t *testing.T) {
	address := brokerWithOrder(t)
	quiet := host.WithLogger(slog.New(slog.DiscardHandler))
	opts := []host.Option{quiet, host.WithPlugins(func(_ string, _ host.Plugin, settings any) (host.Plugin, any) {
		settings.(map[string]any)["url"] = "mqtt://" + address
		return host.Plugin{InProcess: mqtt.New()}, settings
	})}
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	type Order struct{ ID int }
	var shipped Order
	ship := func(_ context.Context, o Order) error {
		shipped = o
		cancel()
		return nil
	}

	h := host.New(opts...)
	in := h.Endpoint("in", host.Plugin{Name: "mqtt"}, map[string]any{
		"url":       "mqtt://localhost:1883",
		"client_id": "shipping",
	})
	host.Handle(in.Subscription("orders"), func(ctx context.Context, m *host.Message[Order]) error {
		return ship(ctx, m.Value)
	}, host.MaxAttempts(3), host.DeadLetterTo(in.To("orders/dead")))
	err := h.Run(ctx)

	if err != nil || shipped.ID != 7 {
		t.Errorf("got order %d and error %v, want order 7", shipped.ID, err)
	}
}

func TestPackageExampleMatchesTestedCode(t *testing.T) {
	doc, err := os.ReadFile("../../host/doc.go")
	if err != nil {
		t.Fatal(err)
	}
	tested, err := os.ReadFile("host_doc_test.go")
	if err != nil {
		t.Fatal(err)
	}
	example := ""
	for line := range strings.Lines(string(doc)) {
		if strings.HasPrefix(line, "//\t") {
			example += strings.Replace(line[2:], "New()", "New(opts...)", 1)
		}
	}
	if example == "" || !strings.Contains(string(tested), example) {
		t.Errorf("host_doc_test.go does not run this example:\n%s", example)
	}
}

// brokerWithOrder starts an MQTT broker with one retained order and returns its
// address.
func brokerWithOrder(t *testing.T) string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	b := mochi.New(&mochi.Options{InlineClient: true, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() {
		b.Listeners.Close("test", func(string) {}) // Close alone can deadlock while the client leaves
		b.Close()
	})
	check(b.AddHook(new(auth.AllowHook), nil))
	check(b.AddListener(listeners.NewNet("test", l)))
	check(b.Serve())
	check(b.Publish("orders", []byte(`{"id":7}`), true, 1))
	return l.Addr().String()
}
