// SPDX-License-Identifier: Apache-2.0

//go:build unix

package service

import (
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/hosttest"
)

// The examples' service files run with their real commands and policies, but on an in-memory broker.
func TestServiceFilesOfTheExamples(t *testing.T) {
	for _, tt := range []struct {
		file, subscription string
		source             core.Capabilities
		in                 []string
		out, dead          string // destination names
		wantOut, wantDead  []string
	}{
		{
			file: "examples/filter/filter.yaml", subscription: "words", source: hosttest.Stream(),
			in: []string{"harbour", "pier", "# a comment", "crane"}, out: "out",
			wantOut: []string{"hoist", "jetty", "port"},
		},
		{
			file: "examples/redis-transport/service.yaml", subscription: "orders", source: withNativeRetries(hosttest.Lease()),
			in: []string{"three loaves\n", "no bread\n"}, out: "orders.done", dead: "orders.dead",
			wantOut: []string{"three loaves, attempt 1"}, wantDead: []string{"no bread\n"},
		},
	} {
		t.Run(tt.file, func(t *testing.T) {
			t.Chdir("../../../..")
			t.Setenv("REDIS_ADDRESS", "nowhere:6379")
			f, err := config.Load(tt.file, os.LookupEnv)
			if err != nil {
				t.Fatal(err)
			}
			b := hosttest.NewBroker(hosttest.WaitLimit(time.Minute))
			b.Source(tt.subscription, tt.source)
			s := startFile(t, f, b, tempJournal(t))
			for _, text := range tt.in {
				b.Deliver(tt.subscription, hosttest.Text(text))
			}
			s.Wait()
			if diff := cmp.Diff(tt.wantOut, texts(b.Published(tt.out))); diff != "" {
				t.Errorf("%s (-want +got):\n%s", tt.out, diff)
			}
			if diff := cmp.Diff(tt.wantDead, texts(b.Published(tt.dead))); diff != "" {
				t.Errorf("%s (-want +got):\n%s", tt.dead, diff)
			}
		})
	}
}

// withNativeRetries gives a source delivery counts and delayed requeues.
func withNativeRetries(c core.Capabilities) core.Capabilities {
	c.Counts, c.Requeue, c.Extend = core.CountNative, core.RequeueDelayed, true
	return c
}
