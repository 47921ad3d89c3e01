// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

// lingeringQueues is a transport that may declare Spec.Lingers.
type lingeringQueues struct {
	*rig.Queues
	lingers bool
}

func (q lingeringQueues) Describe() pluginapi.Spec {
	spec := q.Queues.Describe()
	spec.Lingers = q.lingers
	return spec
}

// closingConn is a connection whose Close returns the result of flush.
type closingConn struct {
	pluginapi.Conn
	flush func(context.Context) error
}

func (c closingConn) Close(ctx context.Context) ([]byte, error) {
	resume, _ := c.Conn.Close(ctx)
	return resume, c.flush(ctx)
}

func TestShutdownWaitsForALingeringTransportAndReportsItsLoss(t *testing.T) {
	unflushed := func(ctx context.Context) error {
		<-ctx.Done()
		return fmt.Errorf("%w: %w; read sooner", pluginapi.ErrUnflushed, ctx.Err())
	}
	hangs := func(context.Context) error {
		time.Sleep(time.Hour)
		return nil
	}
	for name, tt := range map[string]struct {
		lingers     bool
		limit, took time.Duration
		flush       func(context.Context) error
		want        string // the end of Run's error; empty for none
	}{
		"with a timeout":    {true, time.Minute, time.Minute + 100*time.Millisecond, unflushed, "read sooner"},
		"without a timeout": {true, 0, 20 * time.Second, unflushed, "read sooner"},
		"hung":              {true, 0, 20*time.Second + 100*time.Millisecond, hangs, "check what they have received"},
		"another transport": {false, time.Minute, 5 * time.Second, unflushed, "read sooner"},
		"another error":     {false, time.Minute, 0, func(context.Context) error { return errors.New("no goodbye") }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Hour) // let a hung Close return
				q := rig.NewQueues()
				q.WrapConn = func(c pluginapi.Conn) pluginapi.Conn { return closingConn{c, tt.flush} }
				s := rig.NewService(t, host.WithDrainLimit(tt.limit))
				out := s.Endpoint("out", host.Plugin{InProcess: lingeringQueues{q, tt.lingers}}, nil)
				p := host.To[[]byte](s.Host, out.To("jobs"))
				s.Serve(t)
				if _, err := p.Publish(t.Context(), []byte("one")); err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				s.Stop()
				err := s.Result(t)
				_, abandoned := errors.AsType[*host.AbandonedError](err)
				if tt.want == "" && err != nil || tt.want != "" && (!abandoned || !strings.HasSuffix(err.Error(), tt.want)) {
					t.Errorf("got %v, want an *AbandonedError only if it ends with %q", err, tt.want)
				}
				if took := s.StopTook(began); took != tt.took {
					t.Errorf("shutdown took %v, want %v", took, tt.took)
				}
			})
		})
	}
}
