// SPDX-License-Identifier: Apache-2.0

// Command request-reply sends requests over MQTT 5 and receives replies on a response
// topic. It needs an MQTT broker:
//
//	make build
//	LONGSHORE_PLUGIN_DIR=$PWD/bin go run ./examples/request-reply mqtt://127.0.0.1:1883 2>log
//
// Both clients run in this process.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	mqtt "github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// Question asks for a berth for a ship.
type Question struct {
	Ship   string
	Metres int // its length
}

// Answer holds a berth or a refusal. A handler error would send no reply.
type Answer struct {
	Berth string `json:",omitempty"`
	Error string `json:",omitempty"`
}

func main() {
	url := "mqtt://127.0.0.1:1883"
	if len(os.Args) > 1 {
		url = os.Args[1]
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, mqtt.URL(url)); err != nil {
		log.Fatal(err)
	}
}

// run requests berths and prints the replies.
func run(ctx context.Context, url mqtt.URL) error {
	h := host.New()
	answer(h, url)
	ships := h.Endpoint("ships", host.Plugin{Name: "mqtt"}, mqtt.Settings{
		URL: url, ClientID: "request-reply-ships",
	})
	stop, err := serve(ctx, h)
	if err != nil {
		return err
	}
	defer stop()
	for _, q := range []Question{{"Thalia", 90}, {"Emma", 397}, {"Ghost", 40}, {"Dora", 21}} {
		fmt.Printf("%s: %s\n", q.Ship, ask(ctx, h, ships.To(berths), q))
	}
	return nil
}

// berths is the request topic.
const berths = "harbour/berths"

// slow is the duration of a simulated slow lookup.
const slow = 4 * time.Second

// answer registers the harbour office. Services in the same group share the requests.
func answer(h *host.Host, url mqtt.URL) {
	office := h.Endpoint("office", host.Plugin{Name: "mqtt"}, mqtt.Settings{
		URL: url, ClientID: "request-reply-office",
	})
	questions := office.Subscription(berths, host.Options(mqtt.SubscribeOptions{Group: "office"}))
	host.HandleReply(questions, func(ctx context.Context, m *host.Message[Question]) (Answer, error) {
		switch {
		case m.Value.Ship == "Ghost":
			search := time.NewTimer(slow)
			defer search.Stop()
			select {
			case <-search.C:
				return Answer{Error: "no such ship"}, nil
			case <-ctx.Done():
				return Answer{}, ctx.Err()
			}
		case m.Value.Metres > 300:
			return Answer{Error: "too long for this harbour"}, nil
		case m.Value.Metres > 50:
			return Answer{Berth: "pier 4"}, nil
		}
		return Answer{Berth: "the basin"}, nil
	}, host.Workers(4), host.MaxAttempts(2))
}

// ask sends a request and describes the result.
func ask(ctx context.Context, h *host.Host, to core.Destination, q Question) string {
	a, err := host.Request[Question, Answer](ctx, h, to, q, host.WithTimeout(2*time.Second))
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "no answer in time"
	case err != nil:
		return err.Error()
	case a.Error != "":
		return a.Error
	}
	return a.Berth
}

// serve starts a host, waits until it is ready and returns a function that stops it.
func serve(ctx context.Context, h *host.Host) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- h.Run(ctx) }()
	if err := h.WaitReady(ctx); err != nil {
		cancel()
		<-ended //nolint:errcheck // WaitReady has the cause
		return nil, err
	}
	return func() {
		cancel()
		if err := <-ended; err != nil {
			log.Print(err)
		}
	}, nil
}
