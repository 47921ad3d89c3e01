// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

const unknownBacklog = -1

func (s *service) awaitBacklog(want int) {
	s.t.Helper()
	s.Eventually(fmt.Sprint("a backlog of ", want), func() bool {
		got := s.Health().Endpoints[0].Subscriptions[0].Backlog
		if got == nil {
			return want == unknownBacklog
		}
		return *got == want
	})
}

func TestBacklogHasUnreadRunningAndDelayedRecords(t *testing.T) {
	t.Parallel()
	const records = 2000 // more than the window, so that some stay unread
	path := newPath(t)
	recreateFile(t, path, records)
	open(t, settings.Settings{Path: path}, writerUsage("others")).put("others", "1", "2", "3")
	hang, release := context.WithCancel(t.Context())
	s := newService(t, settings.Settings{Path: path})
	host.Handle(s.read("orders", settings.Subscription{Group: "billing"}), func(_ context.Context, m *host.Message[[]byte]) error {
		switch string(m.Value) {
		case "1":
			return host.RetryAfter(time.Hour, nil)
		case "4":
			<-hang.Done()
		}
		return nil
	}, host.MaxAttempts(2))
	s.Start()
	defer s.Stop()
	defer release()
	s.awaitBacklog(records - 2)
	release()
	s.awaitBacklog(1)
	s.Eventually("the delayed record counts as unacked", func() bool { return s.Health().Endpoints[0].Subscriptions[0].BacklogUnacked == 1 })
}

func TestBacklogGrowsWhilePaused(t *testing.T) {
	t.Parallel()
	set := settings.Settings{Path: newPath(t)}
	writer := open(t, set, writerUsage("orders.new", "orders.paid"))
	s := newService(t, set)
	orders := s.read("orders.*", settings.Subscription{Group: "billing"})
	s.Handle(orders, servicetest.Always(nil))
	s.Start()
	defer s.Stop()
	s.awaitBacklog(0)
	orders.Pause()
	writer.put("orders.new", "1", "2")
	writer.put("orders.paid", "1")
	s.awaitBacklog(3)
}

func TestBacklogIsUnknownWhileItCannotBeCounted(t *testing.T) {
	t.Parallel()
	path := newPath(t)
	recreateFile(t, path, 3)
	s := newService(t, settings.Settings{Path: path})
	orders := s.read("orders", settings.Subscription{Group: "billing"})
	s.Handle(orders, servicetest.Always(nil))
	orders.Pause()
	s.Start()
	defer s.Stop()
	s.awaitBacklog(3)
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	s.awaitBacklog(unknownBacklog)
}
