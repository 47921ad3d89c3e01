// SPDX-License-Identifier: Apache-2.0

// Command watermill measures watermill's router on its Go channel, with default settings.
// It prints messages per second and CPU nanoseconds per message. It is a module of its
// own to keep watermill out of longshore's dependencies.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"
)

// inFlight matches longshore's largest default window. The channel starts a goroutine for
// each message and sets no limit itself.
const inFlight = 1024

func main() {
	n := flag.Int64("n", 100_000, "messages, of which the first tenth is warm-up")
	size := flag.Int("size", 512, "payload bytes")
	flag.Parse()

	channel := gochannel.NewGoChannel(gochannel.Config{}, watermill.NopLogger{})
	router, err := message.NewRouter(message.RouterConfig{}, watermill.NopLogger{})
	check(err)
	var handled atomic.Int64
	warmUp, window, readings := max(*n/10, 1), make(chan struct{}, inFlight), make(chan reading, 2)
	router.AddConsumerHandler("count", "orders", channel, func(*message.Message) error {
		if i := handled.Add(1); i == warmUp || i == *n {
			readings <- read()
		}
		<-window
		return nil
	})
	go func() { check(router.Run(context.Background())) }()
	<-router.Running()

	payload := make([]byte, *size)
	for range *n {
		window <- struct{}{}
		check(channel.Publish("orders", message.NewMessage("", payload)))
	}
	start, end, measured := <-readings, <-readings, float64(*n-warmUp)
	_, err = fmt.Fprintln(os.Stdout, measured/end.at.Sub(start.at).Seconds(), float64(end.cpu-start.cpu)/measured)
	check(err)
}

type reading struct {
	at  time.Time
	cpu int64
}

func read() reading {
	var u syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return reading{time.Now(), u.Utime.Nano() + u.Stime.Nano()}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
