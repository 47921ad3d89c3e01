// SPDX-License-Identifier: Apache-2.0

//go:build integration

package bench

import (
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

func BenchmarkFile(b *testing.B) {
	replay := func(group string, times int) func(*sample) {
		return func(s *sample) {
			s.n *= times
			set := settings.Settings{Path: filepath.Join(s.TempDir(), "orders.ss")}
			s.runPeer(peer{Transport: "file", Settings: set, Name: "orders", Publish: s.n})
			before := liveBytes()
			s.service(s.plugin("file"), set).consume("orders", host.Options(settings.Subscription{Replay: true, Group: group})).report()
			s.reportPluginMemory()
			s.ReportMetric(liveBytes()-before, "host-live-B")
		}
	}
	publish := func(fsync string) func(*sample) {
		return func(s *sample) {
			s.service(s.plugin("file"), settings.Settings{Path: filepath.Join(s.TempDir(), "orders.ss"), Fsync: fsync}).publish("orders")
		}
	}
	compare(b, "replay", 150_000, variant{"default", replay("", 1)}, variant{"ten-times-the-messages", replay("", 10)})
	compare(b, "replay-group", 150_000, variant{"default", replay("billing", 1)})
	compare(b, "publish", 150_000, variant{"default", publish("")}, variant{"tuned-fsync-each", publish(settings.FsyncEach)})
}
