// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/autopaho"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

func BenchmarkMQTT(b *testing.B) {
	// Without TCP_NODELAY, delayed TCP acks add pauses that dominate short samples.
	broker := mosquitto.Start(b, mosquitto.Config{Quiet: true, Lines: []string{"set_tcp_nodelay true"}})
	for qos, n := range []int{40_000, 20_000} {
		c := mqttCase{broker.URL(), qos}
		compare(b, fmt.Sprint("consume-qos", qos), n, variant{"default", c.consume}, variant{"autopaho", c.libraryConsume})
	}
	c := mqttCase{broker.URL(), 1}
	compare(b, "publish-qos1", 30_000,
		variant{"default", func(s *sample) { c.service(s).publish("orders") }},
		variant{"autopaho", c.libraryPublish})
	compare(b, "latency-5000-per-second", 5000,
		variant{"default", func(s *sample) { c.latency(s, false) }},
		variant{"tuned-low-latency", func(s *sample) { c.latency(s, true) }})
	compare(b, "slow-handler-qos1", 30_000, variant{"default", func(s *sample) {
		topic := rand.Text()
		report := c.service(s).consumeSlowly(topic)
		c.feed(s, topic)
		report()
	}})
}

type mqttCase struct {
	url string
	qos int
}

func (c mqttCase) settings() map[string]any {
	return map[string]any{"url": c.url, "client_id": rand.Text(), "clean_start": true}
}

func (c mqttCase) service(s *sample) *service { return s.service(s.plugin("mqtt"), c.settings()) }

func (c mqttCase) feed(s *sample, topic string) {
	s.runPeer(peer{Transport: "mqtt", Settings: c.settings(), Name: topic, Publish: s.n, Options: map[string]any{"qos": c.qos}})
}

func (c mqttCase) consume(s *sample) {
	topic := rand.Text()
	m := c.service(s).consume(topic, host.Options(settings.SubscribeOptions{QoS: &c.qos}))
	c.feed(s, topic)
	m.report()
}

// latency measures the time from publish to handler, at a rate that makes the plugin pause its reads.
func (c mqttCase) latency(s *sample, lowLatency bool) {
	set := c.settings()
	set["low_latency"] = lowLatency
	consumer, topic := s.service(s.plugin("mqtt"), set), rand.Text()
	var delays []time.Duration
	m := s.meter(payloadSize)
	host.Handle(consumer.endpoint.Subscription(topic), func(_ context.Context, msg *host.Message[[]byte]) error {
		sent := time.Unix(0, int64(binary.BigEndian.Uint64(msg.Value)))
		delays = append(delays, time.Since(sent))
		m.add(msg.Value)
		return nil
	})
	consumer.start()
	c.publishEvenly(s, topic, time.Second/5000)
	m.report() // the reported CPU time includes the publisher
	s.reportDelays(delays[m.warmUp():])
}

// publishEvenly publishes timestamped payloads at a steady interval. The usual peer process would send
// them in bursts, because time.Sleep rounds up to a millisecond.
func (c mqttCase) publishEvenly(s *sample, topic string, interval time.Duration) {
	client := c.library(s)
	sleep, release := preciseSleeper()
	defer release()
	var publishers sync.WaitGroup
	start := time.Now()
	for i := range s.n {
		sleep(time.Until(start.Add(time.Duration(i) * interval)))
		publishers.Go(func() {
			stamped := make([]byte, payloadSize)
			binary.BigEndian.PutUint64(stamped, uint64(time.Now().UnixNano()))
			if _, err := client.Publish(s.ctx, &paho.Publish{QoS: byte(c.qos), Topic: topic, Payload: stamped}); err != nil {
				s.abort(err)
			}
		})
	}
	publishers.Wait()
}

// library connects autopaho with the plugin's keep-alive and receive maximum.
func (c mqttCase) library(s *sample) *autopaho.ConnectionManager {
	server, err := url.Parse(c.url)
	s.check(err)
	client, err := autopaho.NewConnection(s.ctx, autopaho.ClientConfig{
		ServerUrls: []*url.URL{server}, KeepAlive: 60, CleanStartOnInitialConnection: true,
		ConnectPacketBuilder: func(p *paho.Connect, _ *url.URL) (*paho.Connect, error) {
			p.Properties = &paho.ConnectProperties{ReceiveMaximum: new(uint16(1000))}
			return p, nil
		},
		ClientConfig: paho.ClientConfig{ClientID: rand.Text()},
	})
	s.check(err)
	s.Cleanup(func() { <-client.Done() })
	s.check(client.AwaitConnection(s.ctx))
	return client
}

func (c mqttCase) libraryConsume(s *sample) {
	client, m, topic := c.library(s), s.meter(payloadSize), rand.Text()
	client.AddOnPublishReceived(func(p autopaho.PublishReceived) (bool, error) {
		m.add(p.Packet.Payload)
		return true, nil
	})
	_, err := client.Subscribe(s.ctx, &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: topic, QoS: byte(c.qos)}}})
	s.check(err)
	c.feed(s, topic)
	m.report()
}

// libraryPublish publishes with plain autopaho. It needs a goroutine per message in flight, because
// Publish waits for the broker.
func (c mqttCase) libraryPublish(s *sample) {
	client, m := c.library(s), s.meter(payloadSize)
	var publishers sync.WaitGroup
	for first := range inFlight {
		publishers.Go(func() {
			for i := first; i < s.n; i += inFlight {
				if _, err := client.Publish(s.ctx, &paho.Publish{QoS: byte(c.qos), Topic: "orders", Payload: nextPayload()}); err != nil {
					s.abort(err)
					return
				}
				m.add(payload)
			}
		})
	}
	publishers.Wait()
	m.report()
}
