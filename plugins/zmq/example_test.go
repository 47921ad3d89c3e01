// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/plugins/zmq"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// With the fan-out pattern, every subscriber receives the messages whose name starts
// with its subscription's name. A message that matches no subscriber is discarded,
// and its receipt reports that.
func Example_fanOut() {
	quiet := host.WithLogger(slog.New(slog.DiscardHandler))
	plugin := host.Plugin{Name: "zmq", InProcess: zmq.New()} // omit InProcess to use the installed plugin

	subscriber := host.New(quiet)
	in := subscriber.Endpoint("news", plugin, settings.Settings{Pattern: settings.PatternFanOut, Bind: "tcp://127.0.0.1:0"})
	received := make(chan string, 1)
	host.Handle(in.Subscription("sport."), func(_ context.Context, m *host.Message[string]) error {
		received <- m.Name() + ": " + m.Value
		return nil
	}, host.Lossy(), host.MaxAttempts(1)) // discard news that fails; host.WithJournal would keep it
	stopSubscriber, err := hosttest.Serve(subscriber)
	if err != nil {
		log.Fatal(err)
	}
	defer stopSubscriber()

	// A publisher that connects waits up to PeerWait for a subscriber. One that binds does not wait.
	publisher := host.New(quiet)
	out := publisher.Endpoint("news", plugin, settings.Settings{Pattern: settings.PatternFanOut, Connect: in.Addresses()})
	chess := host.To[string](publisher, out.To("sport.chess"))
	weather := host.To[string](publisher, out.To("weather"))
	stopPublisher, err := hosttest.Serve(publisher)
	if err != nil {
		log.Fatal(err)
	}
	defer stopPublisher()

	ctx := context.Background()
	if _, err := chess.Publish(ctx, "a draw"); err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-received)
	receipt, err := weather.Publish(ctx, "fog")
	fmt.Println("weather has no subscriber:", receipt.Unrouted, err)
	// Output:
	// sport.chess: a draw
	// weather has no subscriber: true <nil>
}
