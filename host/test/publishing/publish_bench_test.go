// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// BenchmarkPublishToAProcess compares Publish with PublishAsync, for 512-byte messages sent through a plugin
// process to a broker.
func BenchmarkPublishToAProcess(b *testing.B) {
	for name, publish := range map[string]func(b *testing.B, p *host.Publisher[[]byte], payload []byte){
		"waiting": func(b *testing.B, p *host.Publisher[[]byte], payload []byte) {
			for b.Loop() {
				if _, err := p.Publish(b.Context(), payload); err != nil {
					b.Fatal(err)
				}
			}
		},
		"async": func(b *testing.B, p *host.Publisher[[]byte], payload []byte) {
			var last *host.Pending
			for b.Loop() {
				var err error
				if last, err = p.PublishAsync(b.Context(), payload); err != nil {
					b.Fatal(err)
				}
			}
			if _, err := last.Receipt(b.Context()); err != nil {
				b.Fatal(err)
			}
		},
	} {
		b.Run(name, func(b *testing.B) {
			bench := memtest.Start(b)
			s := rig.NewServiceWithoutJournal() // a publish without a delay never uses the journal
			mem := s.Endpoint("mem", host.Plugin{Name: "memory", Path: bench.Path}, bench.Settings)
			p := host.To[[]byte](s.Host, mem.To("out"))
			ctx, stop := context.WithCancel(context.Background())
			ended := make(chan error, 1)
			go func() { ended <- s.Run(ctx) }()
			waittest.Until(b, "the host is ready", s.Ready)
			b.ReportAllocs()
			publish(b, p, make([]byte, 512))
			stop()
			if err := <-ended; err != nil {
				b.Error(err)
			}
		})
	}
}
