// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
)

// BenchmarkOutage measures a subscription that forwards on NATS, while another subscription of its
// endpoint is healthy and idle, forwards to a missing stream, or has lost its own stream.
func BenchmarkOutage(b *testing.B) {
	const waiting = 2000 // more messages than a prefetch window holds
	c := brokerCase{transport: "nats", addressKey: "url", address: daemon.Start(b, natsbroker.Config{}.Setup).URL}
	compare(b, "forward", 60_000,
		variant{"default", func(s *sample) {
			c.forwardBeside(s, c.fill(s, 1), c.fill(s, 1), func(*host.Host) {})
		}},
		variant{"destination-down", func(s *sample) {
			c.forwardBeside(s, c.fill(s, waiting), "missing", func(h *host.Host) {
				s.await("the outage", func() bool { return len(h.Health().Endpoints[0].Failing) > 0 })
			})
		}},
		variant{"subscription-down", func(s *sample) {
			subject := c.fill(s, 1)
			c.forwardBeside(s, subject, c.fill(s, 1), func(h *host.Host) {
				js := natsClient(s, c.address)
				stream, err := js.StreamNameBySubject(s.ctx, subject)
				s.check(err)
				s.check(js.DeleteStream(s.ctx, stream))
				s.await("the outage", func() bool { return !h.Ready() })
			})
		}})
}

// forwardBeside measures one subscription's forwarding rate while a second subscription forwards
// between the subjects from and to. The measurement starts when prepare returns.
func (c brokerCase) forwardBeside(s *sample, from, to string, prepare func(*host.Host)) {
	service := s.service(s.plugin(c.transport), map[string]any{c.addressKey: c.address})
	e := service.endpoint
	measured, out, m := e.Subscription(c.fill(s, s.n), c.newGroup()), c.fill(s, 1), s.meter(payloadSize)
	measured.Pause()
	host.Handle(measured, count[[]byte](m), host.Forward(e.To(out)))
	host.Handle[[]byte](e.Subscription(from, c.newGroup()), nil, host.Forward(e.To(to)))
	service.start()
	prepare(service.host)
	measured.Resume()
	m.report()
}
