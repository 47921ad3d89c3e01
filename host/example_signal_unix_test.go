// SPDX-License-Identifier: Apache-2.0

//go:build unix

package host_test

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// Call RunUntilSignal from main. The first signal shuts down gracefully and the
// second aborts.
func ExampleRunUntilSignal() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet(), host.WithDrainLimit(time.Minute))
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		// In-flight messages finish after the signal.
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			return err
		}
		fmt.Printf("baked %s\n", m.Value)
		return nil
	})

	b.Deliver("orders", hosttest.Text("bread"))
	fmt.Println(host.RunUntilSignal(context.Background(), h))
	// Output:
	// baked bread
	// <nil>
}
