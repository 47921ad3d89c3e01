// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/position"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// A replaying group retries without appending to the file, and exits when every record is settled.
// A second run has nothing to handle.
func TestServiceWithAGroupRetriesWithoutCopies(t *testing.T) {
	path := newPath(t)
	recreateFile(t, path, 4)
	before := contents(t, path)
	o := settings.Subscription{Group: "billing", Replay: true}
	s := newService(t, settings.Settings{Path: path})
	s.Handle(s.read("orders", o), func(m *host.Message[[]byte]) error {
		switch {
		case string(m.Value) == "2" && m.Attempt() == 1:
			return host.Retry(nil)
		case string(m.Value) == "3" && m.Attempt() < 3:
			return host.RetryAfter(20*time.Millisecond, nil)
		case string(m.Value) == "4":
			return host.Drop(nil)
		}
		return nil
	}, servicetest.QuickBackoff())
	s.ExpectRoute(core.RetryNack)
	s.Launch()
	servicetest.Expect(t, "runs", sorted(s.AwaitRuns(7)), "orders 1 1", "orders 1 2", "orders 1 3", "orders 1 4", "orders 2 2", "orders 2 3", "orders 3 3")
	servicetest.Expect(t, "file", s.ended(), before...)
	s.Log.ExpectNoWarnings(t)

	s = s.successor()
	s.Handle(s.read("orders", o), servicetest.Always(nil))
	s.Launch()
	servicetest.Expect(t, "file", s.ended(), before...)
}

// A group's retries need no write lock, so the group can retry while another endpoint writes the file.
func TestGroupRetriesWhileAnotherEndpointWrites(t *testing.T) {
	path := newPath(t)
	recreateFile(t, path, 2)
	writer := open(t, settings.Settings{Path: path}, writerUsage("orders"))
	defer writer.end()
	s := newService(t, settings.Settings{Path: path})
	s.Handle(s.read("orders", settings.Subscription{Group: "billing", Replay: true}), servicetest.Always(host.Retry(nil)), host.MaxAttempts(2), servicetest.QuickBackoff())
	s.ExpectRoute(core.RetryNack)
	s.Launch()
	servicetest.Expect(t, "runs", sorted(s.AwaitRuns(4)), "orders 1 1", "orders 1 2", "orders 2 1", "orders 2 2")
	s.ended()
}

// If the plugin is killed while a handler runs, only unacked records are redelivered, as the next attempt.
func TestGroupRedeliversUnackedRecordsAfterAPluginCrash(t *testing.T) {
	t.Parallel()
	const records = 30
	path := newPath(t)
	recreateFile(t, path, records)
	o := settings.Subscription{Group: "billing", Replay: true}
	hold, release := make(chan struct{}), make(chan struct{})
	s := newService(t, settings.Settings{Path: path})
	s.Handle(s.prefetch("orders", o), func(m *host.Message[[]byte]) error {
		if string(m.Value) == "10" && m.Attempt() == 1 {
			close(hold)
			<-release
		}
		return nil
	})
	s.Launch()
	waittest.Receive(t, hold) // handlers run in order, so records 1 to 9 have been handled
	waittest.Until(t, "the first nine acks are saved", func() bool { return savedPosition(t, path).Unsettled() <= records-9 })
	first := positionHolder(t, path)
	if err := programtest.Kill(first); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "a new process holds the position", func() bool { return positionHolder(t, path) != first })
	close(release)
	if err := s.Wait(); err != nil {
		t.Errorf("the host ended with %v\n%s", err, s.Log)
	}
	runs := map[string]string{}
	for _, r := range s.Runs() {
		f := strings.Fields(r)
		runs[f[2]] += f[1]
	}
	for i := range records {
		p := strconv.Itoa(i + 1)
		if got := runs[p]; i < 9 && got != "1" || i == 9 && got != "12" || i > 9 && got != "2" && got != "1" {
			t.Errorf("%s ran as attempts %s", p, got)
		}
	}

	s = s.successor()
	s.Handle(s.read("orders", o), servicetest.Always(nil))
	s.Launch()
	s.ended()
}

// A second service with the same group fails to start, and its error names the process that holds the position.
func TestSecondServiceOfAGroupFailsToStart(t *testing.T) {
	t.Parallel()
	path := newPath(t)
	recreateFile(t, path, 1)
	b := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
	held := b.subscribe("orders", billing)
	s := newService(t, settings.Settings{Path: path})
	s.Handle(s.read("orders", billing), servicetest.Always(nil))
	s.Launch()
	err := s.Wait()
	if err == nil {
		t.Fatalf("the second service started\n%s", s.Log)
	}
	for _, text := range []string{"orders", "billing", strconv.Itoa(os.Getpid()), path} {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("%q does not name %s", err, text)
		}
	}
	b.expectDeliveries(held, "1 1")
	closeSub(b.t, held)
}

// savedPosition returns a copy of the group's position.
func savedPosition(t *testing.T, path string) *position.Tracker {
	t.Helper()
	raw := filetest.Read(t, filepath.Join(path+".groups", "billing", "orders.pos"))
	groups := t.TempDir()
	if err := os.MkdirAll(filepath.Join(groups, "billing"), 0o700); err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, filepath.Join(groups, "billing", "orders.pos"), raw)
	p, err := position.Open(groups, "billing", "orders", "")
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	return p
}

// A record is handled once even if its retry count is already at the attempt limit, as a dead letter's can be.
func TestGroupHandlesARecordAtTheAttemptLimitOnce(t *testing.T) {
	path := newPath(t)
	w := open(t, settings.Settings{Path: path}, writerUsage("orders"))
	w.publish(servicetest.Message("orders", "1"), servicetest.Message("orders", "2", core.CountHeader, "3"))
	o := settings.Subscription{Group: "billing", Replay: true}
	s := newService(t, settings.Settings{Path: path})
	s.Handle(s.read("orders", o), func(m *host.Message[[]byte]) error {
		if m.Attempt() < 2 {
			return host.Retry(nil)
		}
		return nil
	}, host.MaxAttempts(3), servicetest.QuickBackoff())
	s.ExpectRoute(core.RetryNack)
	s.Launch()
	servicetest.Expect(t, "runs", sorted(s.AwaitRuns(3)), "orders 1 1", "orders 2 1", "orders 3 2")
	s.ended()
	s.Log.ExpectNoWarnings(t)
	w.put("orders", "3")
}

func TestDeadLetterOfAGroupKeepsItsAttempts(t *testing.T) {
	for limit, want := range map[int][]string{3: {"dead 3 x"}, 5: {"dead 4 x", "dead 5 x"}} {
		set, o := settings.Settings{Path: fileWith(t, "orders x")}, settings.Subscription{Group: "billing", Replay: true}
		s := newService(t, set)
		s.Handle(s.read("orders", o), servicetest.Always(host.Retry(nil)), host.MaxAttempts(3), servicetest.QuickBackoff(), host.DeadLetterTo(s.in.To("dead")))
		s.Launch()
		s.ExpectCleanExit()

		s = s.successor()
		s.Handle(s.read("dead", o), servicetest.Always(host.Retry(nil)), host.MaxAttempts(limit), servicetest.QuickBackoff())
		s.Launch()
		s.ExpectCleanExit()
		servicetest.Expect(t, "runs", s.Runs(), want...)
	}
}

// positionHolder returns the ID of the process that has locked the group's position.
func positionHolder(t *testing.T, path string) int {
	t.Helper()
	raw := filetest.Read(t, filepath.Join(path+".groups", "billing", "orders.pos"))
	const at = 2048
	n := binary.BigEndian.Uint16(raw[at:])
	pid, owner, _ := strings.Cut(string(raw[at+2:][:n]), " ")
	number, err := strconv.Atoi(pid)
	if err != nil || owner != "endpoint in" {
		t.Fatalf("holder %q of %q: %v", pid, owner, err)
	}
	return number
}
