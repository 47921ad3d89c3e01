// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"context"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/autopaho"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// tryHeader numbers the publishes of one message, from 1. The feeder publishes again if it gets no
// ack, and the test counts each publish as a separate message.
const tryHeader = "x-try"

// feeder publishes with an independent client. It retries until the broker has every
// message, even across restarts.
type feeder struct {
	ids         chan int64 // the IDs of the messages to publish
	allowed     int64
	cm          *autopaho.ConnectionManager
	republished atomic.Int64 // counts the publishes that repeated an earlier one
	done        sync.WaitGroup
}

// feeders is the number of concurrent publishes.
const feeders = 64

// newFeeder returns a feeder that publishes up to n messages to the topic "t". Each payload is
// the message's number.
func newFeeder(t *testing.T, server string, qos byte, n int) *feeder {
	t.Helper()
	u, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	f := &feeder{ids: make(chan int64, n)}
	f.cm, err = autopaho.NewConnection(ctx, autopaho.ClientConfig{
		ServerUrls: []*url.URL{u}, KeepAlive: 30, CleanStartOnInitialConnection: true,
		ReconnectBackoff: autopaho.NewConstantBackoff(20 * time.Millisecond),
		ClientConfig:     paho.ClientConfig{ClientID: "feeder", PacketTimeout: time.Second}, // paho leaves some publishes unanswered when a connection is lost
	})
	if err != nil {
		t.Fatal(err)
	}
	for range feeders {
		f.done.Go(func() {
			for i := range f.ids {
				f.publish(ctx, qos, strconv.FormatInt(i, 10))
			}
		})
	}
	t.Cleanup(func() {
		cancel()
		close(f.ids)
		f.done.Wait()
		<-f.cm.Done()
	})
	return f
}

// allow starts publishing the messages with numbers below n.
func (f *feeder) allow(n int64) {
	for ; f.allowed < n; f.allowed++ {
		f.ids <- f.allowed
	}
}

// publish publishes one message until the broker has it.
func (f *feeder) publish(ctx context.Context, qos byte, payload string) {
	for try := 1; ctx.Err() == nil; try++ {
		if f.cm.AwaitConnection(ctx) != nil {
			return
		}
		limited, cancel := context.WithTimeout(ctx, waittest.Timeout)
		_, err := f.cm.Publish(limited, &paho.Publish{
			Topic: "t", QoS: qos, Payload: []byte(payload),
			Properties: &paho.PublishProperties{User: paho.UserProperties{{Key: tryHeader, Value: strconv.Itoa(try)}}},
		})
		cancel()
		if err == nil {
			return
		}
		f.republished.Add(1)
	}
}
