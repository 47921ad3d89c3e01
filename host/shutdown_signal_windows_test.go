// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestClosingConsoleLimitsTheShutdownToThreeSeconds(t *testing.T) {
	for name, c := range map[string]struct {
		signal       os.Signal
		chosen, want time.Duration
	}{
		"a longer timeout":  {syscall.SIGTERM, time.Minute, 3 * time.Second},
		"no timeout":        {syscall.SIGTERM, 0, 3 * time.Second},
		"a shorter timeout": {syscall.SIGTERM, time.Second, time.Second},
		"Ctrl-C":            {os.Interrupt, time.Minute, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Put("orders", "one")
				s := rig.NewService(t, host.WithDrainLimit(c.chosen))
				host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
					time.Sleep(time.Hour)
					return nil
				})
				caught := make(chan os.Signal, 2)
				go func() { s.Done <- s.RunUntil(t.Context(), caught) }()
				synctest.Wait()
				began := time.Now()
				caught <- c.signal
				err := <-s.Done
				took := time.Since(began).Truncate(time.Second) // a handler gets a moment more to return
				if _, abandoned := errors.AsType[*host.AbandonedError](err); !abandoned || took != c.want {
					t.Errorf("got %v after %v, want abandoned work after %v", err, took, c.want)
				}
				time.Sleep(time.Hour) // lets the handler return
			})
		})
	}
}
