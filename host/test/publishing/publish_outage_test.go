// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

var outages = map[string]func(*rig.Outage){"restart": (*rig.Outage).CrashPlugin, "reconnect": (*rig.Outage).Disconnect}

func TestWaitingForADestinationCostsNoAttempt(t *testing.T) {
	for kind, begin := range outages {
		for name, handle := range map[string]func(*rig.Outage){"Forward": (*rig.Outage).Forward, "PublishWith": (*rig.Outage).PublishWith} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					o := rig.NewOutage(t, false, host.WithJournal(rig.MemoryJournal()))
					handle(o)
					o.Serve(t)
					begin(o)
					want := o.Put(1500)
					time.Sleep(6 * time.Minute) // outlasts the publish timeout and the longest pause between tries
					if c := o.Counters(); c.InWork != c.Received || c.InWork > 1024 {
						t.Errorf("during the outage: %+v, want at most a window, all in flight", c)
					}
					o.End()
					if diff := cmp.Diff(want, o.Published()); diff != "" {
						t.Errorf("published (-want +got):\n%s", diff)
					}
					if c := o.Counters(); c.Acked != 1500 || o.Runs.Load() != 1500 {
						t.Errorf("got %d runs and %+v, want each message run and acked once", o.Runs.Load(), c)
					}
				})
			})
		}
	}
}

func TestPublishesInFlightAreSentAgainInOrder(t *testing.T) {
	for kind, begin := range outages {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := rig.NewOutage(t, false)
				o.Forward()
				o.Serve(t)
				release := o.Out.HoldReceipts("next")
				want := o.Put(100)
				begin(o)
				release()
				o.End()
				if diff := cmp.Diff(slices.Concat(want, want), o.Published()); diff != "" {
					t.Errorf("published (-want +got):\n%s", diff)
				}
				if c := o.Counters(); c.Acked != 100 || o.Runs.Load() != 100 {
					t.Errorf("got %d runs and %+v, want each message run and acked once", o.Runs.Load(), c)
				}
			})
		})
	}
}

func TestAPublishThatKeepsCrashingItsPluginFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutage(t, false)
		o.Forward()
		o.Serve(t)
		defer o.Out.HoldReceipts("next")()
		o.Put(1)
		for range 4 {
			o.Crash("out")
			time.Sleep(30 * time.Second)
		}
		if c := o.Counters(); c.DeadLettered != 1 || len(o.Published()) != 4 {
			t.Errorf("got %d publishes and %+v, want 4 and a failed attempt", len(o.Published()), c)
		}
	})
}

func TestErrEndpointDownFromAHandlerCostsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutage(t, false)
		o.Publish()
		o.Serve(t)
		o.CrashPlugin()
		o.Put(3)
		time.Sleep(30 * time.Second)
		o.End()
		if c := o.Counters(); c.Acked != 3 || len(o.Published()) != 3 {
			t.Errorf("got %q and %+v, want 3 published and acked", o.Published(), c)
		}
	})
}

func TestShutdownEndsTheWaitForADestinationWithoutAVerdict(t *testing.T) {
	for name, tt := range map[string]struct{ handle, begin func(*rig.Outage) }{
		"restart":   {(*rig.Outage).Forward, (*rig.Outage).CrashPlugin},
		"reconnect": {(*rig.Outage).Forward, (*rig.Outage).Disconnect},
		"Publish":   {(*rig.Outage).Publish, (*rig.Outage).CrashPlugin},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := rig.NewOutage(t, false)
				tt.handle(o)
				o.Serve(t)
				tt.begin(o)
				o.Put(10)
				began := time.Now()
				o.ShutDown(t)
				if took := o.StopTook(began); took > time.Second {
					t.Errorf("shutdown took %v", took)
				}
				if got := o.In.Verdicts("orders"); len(got) > 0 || len(o.In.Left("orders")) != 10 {
					t.Errorf("got verdicts %q, want none", got)
				}
			})
		})
	}
}

func TestALostDestinationEndsTheWait(t *testing.T) {
	for name, optional := range map[string]bool{"optional": true, "required": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := rig.NewOutage(t, optional)
				o.Forward()
				o.Serve(t)
				o.Disconnect()
				o.Put(10)
				o.Gate.Broken.Store(true)
				o.Crash("out")
				time.Sleep(30 * time.Second)
				if optional {
					if c := o.Counters(); c.DeadLettered != 10 {
						t.Errorf("got %+v, want 10 failed attempts", c)
					}
					return
				}
				if _, ok := errors.AsType[*host.EndpointError](o.Result(t)); !ok {
					t.Error("the host did not stop with an *EndpointError")
				}
				if got := o.In.Verdicts("orders"); len(got) > 0 {
					t.Errorf("got verdicts %q, want none", got)
				}
			})
		})
	}
}
