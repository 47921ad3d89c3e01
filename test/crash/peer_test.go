// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// startPeer starts to read the dead letters, and sets r.publish.
func (r *round) startPeer() {
	h := host.New(append(observerOptions(), host.WithDrainLimit(waittest.Timeout))...)
	dead := r.service.deadLetters(h).Subscription("dead", host.Options(object{"start": "beginning"}))
	host.Handle(dead, func(_ context.Context, m *host.Message[int]) error {
		r.locked(func() { r.record(0, eventDead, m.Value) })
		return nil
	})
	r.publish = r.newPublisher(h)
	r.tasks.Go(func() { r.cancel(h.Run(r.ctx)) })
	if r.mode.StoreDead {
		r.tasks.Go(func() { r.cancel(r.readStoredLetters()) })
	}
	r.await("the sender", h.Ready)
}

func (r *round) newPublisher(h *host.Host) func(id int) error {
	s := r.service.Source
	if s.Plugin.Stdio != nil {
		return func(id int) error {
			var stdin io.Writer
			r.locked(func() { stdin = r.stdin })
			_, err := fmt.Fprintf(stdin, "[%s] %d\n", s.Topic, id)
			return err
		}
	}
	p := host.To[int](h, h.Endpoint("sender", s.Plugin, s.sender).To(s.Topic))
	return func(id int) error {
		var opts []host.SendOption
		if s.partitioned {
			opts = append(opts, host.WithHeader("partition-key", strconv.Itoa(id%keys)))
		}
		_, err := p.Publish(r.ctx, id, opts...)
		return err
	}
}

// send publishes a new message and waits for the result, so that IDs arrive in order.
func (r *round) send(calm bool) {
	var id int
	r.locked(func() { id, r.messages = len(r.messages), append(r.messages, message{calm: calm}) })
	err := r.publish(id)
	r.locked(func() { r.published(id, err) })
}

// readStoredLetters follows the journal's dead letters until the round ends.
func (r *round) readStoredLetters() error {
	admin, err := journal.OpenAdmin(r.service.journalPath())
	if err != nil {
		return err
	}
	defer admin.Close()
	page := journal.Page{Limit: 1000}
	for range time.Tick(50 * time.Millisecond) {
		letters, err := admin.DeadLetters(r.ctx, journal.DeadLetterFilter{}, page)
		if err != nil || r.ctx.Err() != nil {
			return err
		}
		for _, l := range letters {
			id, err := strconv.Atoi(string(l.Message.Payload))
			if err != nil {
				return err
			}
			r.locked(func() { r.record(0, eventDead, id) })
			page.After = l.ID
		}
	}
	return nil
}
