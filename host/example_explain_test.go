// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"fmt"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// Explain shows how messages will be retried, without connecting to a broker.
func ExampleHost_Explain() {
	b := hosttest.NewBroker()
	b.Source("orders", hosttest.CountingQueue())
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		return nil
	}, host.MaxAttempts(3), host.DeadLetterTo(shop.To("orders/dead")))

	tables, err := h.Explain(context.Background())
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Print(tables[0].Summary())
	// Output:
	// orders on shop (hosttest)
	//   Transport   acks: yes, nacks: yes, counts redeliveries: yes, own address: orders
	//   Retries     native nacks, because the transport can requeue; the transport counts attempts
	//
	//   Handler result                         What happens
	//   success                                ack
	//   drop or undecodable                    reject
	//   retry, error or panic (attempts 1-2)   nack
	//   retry, error or panic (attempt 3)      publish to orders/dead, ack
	//   dead-letter                            publish to orders/dead, ack
	//   retry after delay d (attempts 1-2)     wait d, nack
	//   snooze                                 wait, run again without counting an attempt
	//   not run (redelivered after attempt 3)  publish to orders/dead, ack
	//
	//   On a crash  Unacked messages are redelivered, so duplicates are possible. Waiting retries survive.
	//   Window      1 to 1024 in flight, following the handler's pace; at most 8 MiB
}
