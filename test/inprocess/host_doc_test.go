// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/kafka"
)

// The example in the comment of package host runs on the real Kafka transport, which
// validates its settings. Only the broker's address is replaced.
func TestPackageExampleHandlesAnOrder(t *testing.T) {
	t.Chdir(t.TempDir()) // the example writes a journal to the working directory
	address := brokerWithOrder(t)
	quiet := host.WithLogger(slog.New(slog.DiscardHandler))
	opts := []host.Option{quiet, host.WithPlugins(func(_ string, _ host.Plugin, settings any) (host.Plugin, any) {
		settings.(map[string]any)["brokers"] = address
		return host.Plugin{InProcess: kafka.New()}, settings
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

	register := func(h *host.Host) {
		kafka := h.Endpoint("kafka", host.Plugin{Name: "kafka"}, map[string]any{"brokers": "localhost:9092"})
		orders := kafka.Subscription("orders", host.Options(map[string]any{"group": "shipping"}))
		host.Handle(orders, func(ctx context.Context, m *host.Message[Order]) error {
			return ship(ctx, m.Value)
		})
	}
	shipping := service.Service{Name: "shipping", Journal: "shipping.db", Register: register}
	shipping.Options = opts
	err := shipping.Run(ctx)

	if err != nil || shipped.ID != 7 {
		t.Errorf("got order %d and error %v, want order 7", shipped.ID, err)
	}
}

func TestPackageExampleMatchesTestedCode(t *testing.T) {
	doc := filetest.Text(t, "../../host/doc.go")
	tested := filetest.Text(t, "host_doc_test.go")
	example := ""
	for line := range strings.Lines(doc) {
		if strings.HasPrefix(line, "//\t") {
			example += strings.Replace(line[2:], "shipping.Main()", "shipping.Options = opts", 1)
		}
	}
	if example == "" || !strings.Contains(tested, example) {
		t.Errorf("host_doc_test.go does not run this example:\n%s", example)
	}
}

// brokerWithOrder starts a Kafka broker with one order and returns its address.
func brokerWithOrder(t *testing.T) string {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	succeed(t, err)
	t.Cleanup(cluster.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	succeed(t, err)
	defer client.Close()
	succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(`{"id":7}`)}).FirstErr())
	return cluster.ListenAddrs()[0]
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
