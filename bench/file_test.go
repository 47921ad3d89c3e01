// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

func BenchmarkFile(b *testing.B) {
	replay := func(group string) func(*sample) {
		return func(s *sample) {
			set := settings.Settings{Path: filepath.Join(s.TempDir(), "orders.ss"), Fsync: settings.FsyncNone}
			s.runPeer(peer{Transport: "file", Settings: set, Name: "orders", Publish: s.n})
			s.service(s.plugin("file"), set).consume("orders", host.Options(settings.Subscription{Replay: true, Group: group})).report()
			s.reportPluginMemory()
		}
	}
	publish := func(fsync string) func(*sample) {
		return func(s *sample) {
			s.service(s.plugin("file"), settings.Settings{Path: filepath.Join(s.TempDir(), "orders.ss"), Fsync: fsync}).publish("orders")
		}
	}
	oneAtATime := func(fsync string) func(*sample) {
		return func(s *sample) {
			svc := s.service(s.plugin("file"), settings.Settings{Path: filepath.Join(s.TempDir(), "orders.ss"), Fsync: fsync})
			p, m := host.To[[]byte](svc.host, svc.endpoint.To("orders")), s.meter(payloadSize)
			svc.start()
			for range s.n {
				_, err := p.Publish(s.ctx, nextPayload())
				s.check(err)
				m.add(payload)
			}
			m.report()
		}
	}
	compare(b, "replay", 150_000, variant{"default", replay("")})
	compareOnce(b, "replay-ten-times", 1_500_000, variant{"default", replay("")})
	compare(b, "replay-group", 150_000, variant{"default", replay("billing")})
	compare(b, "publish", 150_000, variant{"default", publish("")}, variant{"tuned-fsync-none", publish(settings.FsyncNone)})
	compare(b, "publish-one-at-a-time", 2_000, variant{"default", oneAtATime("")}, variant{"tuned-fsync-none", oneAtATime(settings.FsyncNone)})
}
