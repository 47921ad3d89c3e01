// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

type pauseRecorder struct {
	Subscription
	pauses chan bool
}

func (s pauseRecorder) SetPaused(paused bool) { s.pauses <- paused }

func TestPauserIsCalledOnlyWhenTheWindowClosesAndReopens(t *testing.T) {
	tr, pauses := newQueueTransport(fullCapabilities()), make(chan bool, 10)
	tr.wrap = func(s Subscription) Subscription { return pauseRecorder{s, pauses} }
	st := serve(t, tr).connect().start(&transportpb.SubscribeStart{Registration: &transportpb.Registration{Name: "a"}})
	for _, messages := range []uint64{4, 1, 0, 0, 2, 8, 0} {
		st.credit(messages, 1<<20)
	}
	for _, want := range []bool{true, false, true} {
		if got := waittest.Receive(t, pauses); got != want {
			t.Fatalf("got SetPaused(%v), want %v", got, want)
		}
	}
	st.finish()
}

func TestLeasedDeliveryThatRacesAPauseStillReachesTheHost(t *testing.T) {
	tr, receiving := newQueueTransport(fullCapabilities()), make(chan struct{}, 1)
	tr.receive = func(ctx context.Context, _ *queue, room Room) (Batch, error) {
		if room.Messages == 0 {
			<-ctx.Done()
			return Batch{}, ctx.Err()
		}
		receiving <- struct{}{}
		<-ctx.Done()
		return Batch{Deliveries: []Delivery{{Handle: 1, Attempt: 1}}}, nil
	}
	st := serve(t, tr).connect().start(&transportpb.SubscribeStart{Registration: &transportpb.Registration{Name: "a"}})
	st.credit(4, 1<<20)
	waittest.Receive(t, receiving)
	st.credit(0, 0)
	st.got(1)
	st.finish()
}
