// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// startedLine matches the host's log line for a started plugin process.
var startedLine = regexp.MustCompile(`msg="plugin process started" .*pid=(\d+)`)

// kill kills the most recently started plugin process.
func (s *service) kill() {
	s.t.Helper()
	found := startedLine.FindAllStringSubmatch(s.Log.String(), -1)
	if len(found) == 0 {
		s.t.Fatalf("no process was started\n%s", s.Log)
	}
	pid, err := strconv.Atoi(found[len(found)-1][1])
	if err != nil {
		s.t.Fatal(err)
	}
	if err := programtest.Kill(pid); err != nil {
		s.t.Fatal(err)
	}
}

// After the plugin is killed, its replacement resumes at the same position. It does not skip records that
// were appended in between, and does not apply the start option again.
func TestRestartedPluginResumesAtItsPosition(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]settings.Start{"from the end": settings.End(), "from the beginning": settings.Beginning()} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, settings.Settings{}, host.WithRestartBackoff(10*time.Millisecond, 10*time.Millisecond))
			s.Handle(s.read("k", settings.Subscription{Start: start}), servicetest.Always(nil))
			s.Start()
			w := open(t, settings.Settings{Path: s.path}, writerUsage("k"))
			var all []string
			put := func(n int) {
				for range n {
					all = append(all, fmt.Sprintf("k 1 %d", len(all)+1))
					w.put("k", strconv.Itoa(len(all)))
				}
			}
			put(100)
			s.AwaitRuns(100)
			for range 3 {
				s.kill()
				put(10)
				// Records that were in flight at the kill may be redelivered.
				got := s.AwaitRuns(10)
				for got[len(got)-1] != all[len(all)-1] {
					got = append(got, s.AwaitRuns(1)...)
				}
				if !slices.Equal(got, all[len(all)-len(got):]) {
					t.Errorf("got %s", strings.Join(got, ", "))
				}
			}
			w.end()
			s.stop()
		})
	}
}

// If the plugin is killed during a write, every confirmed message is in the file. The next process
// truncates the torn record and continues.
func TestConfirmedMessagesSurviveACrashDuringAWrite(t *testing.T) {
	t.Parallel()
	for _, fsync := range []string{settings.FsyncEach, settings.FsyncNone} {
		t.Run(fsync, func(t *testing.T) { crashInMidWrite(t, fsync) })
	}
}

func crashInMidWrite(t *testing.T, fsync string) {
	const rounds, writers = 5, 4
	s := newService(t, settings.Settings{Fsync: fsync, BeaconInterval: 1024}, host.WithRestartBackoff(time.Millisecond, time.Millisecond),
		host.WithBreaker(10*rounds, time.Hour))
	s.publishes("k")
	s.Start()
	filler := strings.Repeat("p", 3000)
	confirmed := make(chan string)
	stop := make(chan struct{})
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for n := 0; ; n++ {
				id := fmt.Sprintf("%d.%d", w, n)
				// A message whose publish failed may or may not be in the file.
				if _, err := s.publishers["k"].Publish(t.Context(), core.Message{Payload: []byte(id + " " + filler)}); err != nil {
					id = ""
				}
				select {
				case confirmed <- id:
				case <-stop:
					return
				}
			}
		})
	}
	var want []string
	for round := range rounds {
		for got := 0; got < 10+7*round%31; {
			if id := <-confirmed; id != "" {
				want, got = append(want, id), got+1
			}
		}
		s.kill()
	}
	// Wait for more confirmations than there are writers. At least one then comes from the restarted
	// process, which has truncated the torn tail.
	for got := 0; got <= writers; {
		if id := <-confirmed; id != "" {
			want, got = append(want, id), got+1
		}
	}
	close(stop)
	all.Wait()
	there := map[string]bool{}
	for _, r := range s.stop() {
		there[strings.Fields(r)[1]] = true
	}
	for _, id := range want {
		if !there[id] {
			t.Errorf("%s was confirmed and is not in the file", id)
		}
	}
	t.Logf("%d confirmed, %d in the file", len(want), len(there))
}
