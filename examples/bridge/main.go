// SPDX-License-Identifier: Apache-2.0

// Command bridge mirrors a topic between MQTT (ships) and Pulsar (a harbour office)
// without forwarding loops. It needs both brokers:
//
//	make build
//	LONGSHORE_PLUGIN_DIR=$PWD/bin go run ./examples/bridge mqtt://127.0.0.1:1883 pulsar://127.0.0.1:6650 2>log
//
// The three hosts share this process, but each has its own plugins.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	mqtt "github.com/longshore-go/longshore/plugins/mqtt/settings"
	pulsar "github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// over is the last message from each side.
const over = "over"

func main() {
	sea, land := "mqtt://127.0.0.1:1883", "pulsar://127.0.0.1:6650"
	if len(os.Args) > 2 {
		sea, land = os.Args[1], os.Args[2]
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ships := []string{"Thalia asks for a berth", "Thalia is at the buoy", over}
	office := []string{"berth 4 is free", "the pilot comes at noon", over}
	if err := run(ctx, mqtt.URL(sea), pulsar.URL(land), ships, office); err != nil {
		log.Fatal(err)
	}
}

// run publishes on both sides and prints the messages that cross.
func run(ctx context.Context, seaURL mqtt.URL, landURL pulsar.URL, fromShips, fromOffice []string) error {
	h := host.New()
	n := bridge(h, seaURL, landURL)
	stop, err := serve(ctx, h)
	if err != nil {
		return err
	}
	defer stop()
	h = host.New()
	sea := h.Endpoint("sea", host.Plugin{Name: "mqtt"}, mqtt.Settings{URL: seaURL, ClientID: "bridge-ships"})
	land := h.Endpoint("land", host.Plugin{Name: "pulsar"}, pulsar.Settings{URL: landURL, DefaultSubscription: "bridge-office"})
	atSea, onLand := make(chan string), make(chan string)
	listen(sea.Subscription(seaTopic), atSea)
	listen(land.Subscription(landTopic), onLand)
	ships, office := host.To[[]byte](h, sea.To(seaTopic)), host.To[[]byte](h, land.To(landTopic))
	stop, err = serve(ctx, h)
	if err != nil {
		return err
	}
	defer stop()
	for _, side := range []struct {
		says  *host.Publisher[[]byte]
		words []string
		heard <-chan string
		by    string
	}{{ships, fromShips, onLand, "the office hears"}, {office, fromOffice, atSea, "the ships hear"}} {
		for _, word := range side.words {
			if _, err := side.says.Publish(ctx, []byte(word)); err != nil {
				return err
			}
		}
		heard, err := until(ctx, side.heard)
		if err != nil {
			return err
		}
		fmt.Printf("%s: %s\n", side.by, strings.Join(heard, "; "))
	}
	fmt.Printf("%d messages have crossed\n", n.Load())
	return nil
}

// until collects messages until the last one arrives.
func until(ctx context.Context, heard <-chan string) (words []string, err error) {
	for {
		select {
		case word := <-heard:
			words = append(words, word)
			if word == over {
				return words, nil
			}
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// listen passes on messages from the other side.
func listen(s *host.Subscription, heard chan<- string) {
	host.Handle(s, func(ctx context.Context, m *host.Message[core.Message]) error {
		if m.Header(crossed) == "" {
			return nil // published on this side
		}
		select {
		case heard <- string(m.Payload()):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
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
