// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestStartupFailsIfASharedJournalDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := memjournal.New().Open("a", func(ctx context.Context, _ memjournal.Call, _ func()) error {
			<-ctx.Done()
			return ctx.Err()
		})
		defer j.Kill()
		s := rig.NewService(t, host.WithJournal(j))
		host.Handle(s.Endpoint("in", hosttest.NewBroker().Plugin(), nil).Subscription("orders"), rig.Acks)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.Run(ctx); !errors.As(err, new(*host.StartError)) || ctx.Err() != nil {
			t.Errorf("got %v, want a *StartError within a minute", err)
		}
	})
}
