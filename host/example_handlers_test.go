// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// The handler's return value selects the outcome. Outcomes may be wrapped.
func ExampleHandler() {
	tooBusy, broken := errors.New("too busy"), errors.New("broken")
	ship := func(context.Context, []byte) error { return tooBusy }

	var h host.Handler[[]byte] = func(ctx context.Context, m *host.Message[[]byte]) error {
		switch err := ship(ctx, m.Value); {
		case err == nil:
			return nil // done
		case errors.Is(err, tooBusy):
			return fmt.Errorf("ship: %w", host.RetryAfter(time.Minute, err))
		case errors.Is(err, broken):
			return host.DeadLetter(err)
		default:
			return err // retried under the policy
		}
	}
	fmt.Println(h(context.Background(), &host.Message[[]byte]{}))
	// Output: ship: too busy
}

// Drop and DeadLetter are final. Retry, RetryAfter and plain errors request another
// attempt.
func ExampleDrop() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	mail := h.Endpoint("mail", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(mail.Subscription("outbox"), func(_ context.Context, m *host.Message[[]byte]) error {
		switch string(m.Value) {
		case "spam":
			return host.Drop(errors.New("nobody wants that"))
		case "to nobody":
			return host.DeadLetter(errors.New("no address"))
		case "greylisted":
			if m.Attempt() == 1 {
				return host.RetryAfter(10*time.Millisecond, errors.New("try later"))
			}
		}
		fmt.Printf("sent %q at attempt %d\n", m.Value, m.Attempt())
		return nil
	}, host.DeadLetterTo(mail.To("returned")), host.MaxAttempts(5))

	b.Deliver("outbox", hosttest.Text("spam"), hosttest.Text("to nobody"), hosttest.Text("greylisted"), hosttest.Text("letter"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	for _, m := range b.Published("returned") {
		fmt.Printf("returned %q: %s\n", m.Text(), m.Header("x-longshore-reason"))
	}
	// Output:
	// sent "letter" at attempt 1
	// sent "greylisted" at attempt 2
	// returned "to nobody": no address
}

// Leave keeps the message unacked. The broker redelivers it when the connection
// closes or its lease expires.
func ExampleLeave() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	jobs := h.Endpoint("jobs", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(jobs.Subscription("print"), func(_ context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == "poster" {
			return host.Leave() // too large for this printer
		}
		return nil
	})

	b.Deliver("print", hosttest.Text("poster"), hosttest.Text("letter"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	for _, v := range b.Verdicts("print") {
		fmt.Println(v.Message, v)
	}
	// Output:
	// "poster" 1 release
	// "letter" 2 ack
}

// A batch handler returns one error per message, or nil to ack them all.
func ExampleHandleBatch() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.HandleBatch(shop.Subscription("orders"), 3, 10*time.Millisecond, func(_ context.Context, ms []*host.Message[string]) []error {
		errs := make([]error, len(ms))
		for i, m := range ms {
			if m.Value == "milk" {
				errs[i] = host.Drop(errors.New("this is a bakery"))
			}
		}
		fmt.Println("a batch of", len(ms))
		return errs
	})

	b.Deliver("orders", hosttest.JSON("bread"), hosttest.JSON("milk"), hosttest.JSON("rolls"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(b.Verdicts("orders"))
	// Output:
	// a batch of 3
	// [1 ack 2 reject 3 ack]
}

// A protobuf message is decoded from the binary format, or from JSON if its content type is JSON.
func ExampleHandle_protobuf() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("bakes"), func(_ context.Context, m *host.Message[*durationpb.Duration]) error {
		fmt.Println(m.Value.AsDuration())
		return nil
	})

	wire, err := proto.Marshal(durationpb.New(90 * time.Minute))
	if err != nil {
		fmt.Println(err)
	}
	b.Deliver("bakes", hosttest.Message{Payload: wire},
		hosttest.Text(`"5400s"`).With("content-type", "application/json"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output:
	// 1h30m0s
	// 1h30m0s
}

// Clone copies a message. You need it to modify the bytes, or to keep a message under ReuseBuffers.
func ExampleMessage_Clone() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	files := h.Endpoint("files", host.Plugin{Name: "mqtt"}, nil)

	var kept []*host.Message[[]byte]
	host.Handle(files.Subscription("scans"), func(_ context.Context, m *host.Message[[]byte]) error {
		kept = append(kept, m.Clone())
		return nil
	})

	b.Deliver("scans", hosttest.Text("%PDF-1.7").With("X-Page", "1").With("x-page", "2"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	for _, m := range kept {
		fmt.Printf("%s: %s, page %s of %d headers\n", m.Name(), m.Value, m.Header("X-PAGE"), len(m.Headers()))
	}
	// Output: scans: %PDF-1.7, page 2 of 2 headers
}

// Workers handles messages concurrently, and ByKey preserves their order within
// each key. KeepOrder preserves it during retries too.
func ExampleByKey() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	var mu sync.Mutex
	seen := map[string][]string{}
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		mu.Lock()
		defer mu.Unlock()
		shop := m.Header("partition-key")
		seen[shop] = append(seen[shop], string(m.Value))
		return nil
	}, host.Workers(8), host.ByKey(), host.KeepOrder())

	for i := range 3 {
		for _, key := range []string{"north", "south"} {
			b.Deliver("orders", hosttest.Text(fmt.Sprint("order ", i+1)).With("partition-key", key))
		}
	}
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(seen["north"])
	fmt.Println(seen["south"])
	// Output:
	// [order 1 order 2 order 3]
	// [order 1 order 2 order 3]
}

// Timeout cancels the handler's context. The handler's return value still
// determines the outcome.
func ExampleTimeout() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(ctx context.Context, m *host.Message[[]byte]) error {
		select {
		case <-time.After(time.Minute):
			return nil
		case <-ctx.Done():
			return host.Drop(ctx.Err())
		}
	}, host.Timeout(5*time.Millisecond))

	b.Deliver("orders", hosttest.Text("a wedding cake"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(b.Verdicts("orders"))
	// Output: [1 reject]
}

// RateLimit limits how often the handler is called.
func ExampleRateLimit() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	began := time.Now()
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		return nil
	}, host.RateLimit(100, 1)) // one every 10 ms

	for range 6 {
		b.Deliver("orders", hosttest.Text("bread"))
	}
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println("at least 50 ms:", time.Since(began) >= 50*time.Millisecond)
	// Output: at least 50 ms: true
}

// WithDefaults applies to the whole host and Endpoint.Defaults to one endpoint. A
// handler's own rules override both.
func ExampleWithDefaults() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet(), host.WithDefaults(host.MaxAttempts(3)))
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	shop.Defaults(host.DeadLetterTo(shop.To("dead")))
	fails := func(_ context.Context, m *host.Message[[]byte]) error {
		return errors.New("no")
	}
	host.Handle(shop.Subscription("orders"), fails)
	host.Handle(shop.Subscription("payments"), fails, host.MaxAttempts(1))

	b.Deliver("orders", hosttest.Text("bread"))
	b.Deliver("payments", hosttest.Text("2.50"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	var dead []string
	for _, m := range b.Published("dead") {
		dead = append(dead, fmt.Sprintf("%s after %s", m.Text(), m.Header("x-longshore-attempts")))
	}
	slices.Sort(dead)
	fmt.Println(dead)
	// Output: [2.50 after 1 bread after 3]
}
