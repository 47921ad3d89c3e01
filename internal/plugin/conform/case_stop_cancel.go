// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func cancelDelays() []time.Duration {
	return []time.Duration{0, time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond}
}

func cancelCases() []Case {
	return []Case{
		{
			ID: "stop/during-connect", Section: sectionCalls,
			Claim: "A canceled Connect is rolled back or completes; reconnecting works and the plugin exits normally.",
			Fix:   "When Connect is canceled, either finish connecting or close what was opened, so that Connect can be called again.",
			Run:   caseCanceledConnect,
		},
		{
			ID: "stop/during-subscribe", Section: sectionCalls,
			Claim:   "A canceled Subscribe is rolled back, and the subscription can be reopened.",
			Fix:     "When Subscribe is canceled, close the consumer and allow a new stream for the same subscription.",
			Applies: ifSubscribes, Run: caseCanceledSubscribe,
		},
	}
}

func caseCanceledConnect(t *Trial) {
	for _, after := range cancelDelays() {
		p := t.StartConfigured()
		p.Inspect(t.InspectRequest())
		ctx, cancel := context.WithTimeout(t.Ctx, after)
		_ = p.connect(ctx) // the call may be canceled or may finish in time
		cancel()
		p.reconnect(after)
		tr := t.startTraffic(p)
		tr.roundTrip(1)
		tr.stop()
		p.Close()
		p = t.StartConfigured()
		p.Inspect(t.InspectRequest())
		ctx, cancel = context.WithTimeout(t.Ctx, after)
		_ = p.connect(ctx) // this time, close stdin without reconnecting
		cancel()
		p.CloseStdin()
	}
}

const retryInterval = 5 * time.Millisecond

// reconnect retries Connect after a canceled one. CONFLICT means that the canceled call
// succeeded or is still running.
func (p *Process) reconnect(after time.Duration) {
	t := p.t
	ctx, cancel := t.stepContext()
	defer cancel()
	retry := time.NewTicker(retryInterval)
	defer retry.Stop()
	for {
		err := p.connect(ctx)
		if err == nil || isRetryable(err) && p.isConnected(ctx) {
			return
		}
		select {
		case <-retry.C:
			if isRetryable(err) {
				continue
			}
		case <-ctx.Done():
		}
		t.Fatalf("Connect was canceled after %v, and reconnecting failed: %v", after, err)
	}
}

// isConnected reports whether the plugin accepts a stream that requires Connect.
func (p *Process) isConnected(ctx context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	name := "Subscribe"
	if p.t.Info.whyCannotSubscribe() != "" {
		name = "Publish"
	}
	out := frame.Outgoing{ID: 1, Message: p.t.Messages(p.t.Destination(), 1, 0)[0], Options: p.t.SendOptions}
	return probeStream(ctx, p.link, p.t.registration(), out, name) == nil
}

// isRetryable reports whether err could be caused by a canceled call that is still
// running, so that a retry may succeed.
func isRetryable(err error) bool {
	var fault *core.Fault
	return errors.As(err, &fault) && (fault.Code == core.FaultConflict || fault.Transient)
}

func caseCanceledSubscribe(t *Trial) {
	p := t.StartConnected()
	for _, after := range cancelDelays() {
		s, err := p.beginSubscribe(t.registration())
		if err != nil {
			t.abortf(fixCall, "the Subscribe stream could not be opened: %v", err)
		}
		if after > 0 {
			s.waitUpTo(after, func() bool { return s.streamDone })
		}
		p.cancelAndResubscribe(s, fmt.Sprintf("after %v", after))
	}
	// On a busy machine, every stream above may be cancelled before the plugin opens a consumer.
	// So also cancel a stream that has certainly started.
	p.cancelAndResubscribe(p.Open(t.registration()), "after it had started")
	p.Close()
}

// cancelAndResubscribe cancels s, and checks that a new stream for its subscription works.
func (p *Process) cancelAndResubscribe(s *Sub, when string) {
	s.Cancel()
	s = p.reopenAfterCancel(when)
	if p.t.Info.whyCannotFeed() == "" {
		s.Credit(defaultWindowMessages, defaultWindowBytes)
		s.Finish(s.feedAndTake(1)...)
		s.Barrier()
	}
	s.End()
}

// reopenAfterCancel opens the subscription, retrying while the canceled stream is still
// closing.
func (p *Process) reopenAfterCancel(when string) *Sub {
	t := p.t
	ctx, cancel := t.stepContext()
	defer cancel()
	retry := time.NewTicker(retryInterval)
	defer retry.Stop()
	for {
		s, err := p.open(t.registration())
		if err == nil {
			return s
		}
		select {
		case <-retry.C:
			if isRetryable(err) {
				continue
			}
		case <-ctx.Done():
		}
		t.Fatalf("Subscribe was canceled %s, and resubscribing failed: %v", when, err)
	}
}
