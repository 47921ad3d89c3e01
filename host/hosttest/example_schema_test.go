// SPDX-License-Identifier: Apache-2.0

package hosttest_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/plugins/pipe"
)

// The test broker accepts any settings and options. To validate them, run the real
// transport in process and call Explain, which does not connect.
func Example_settings() {
	register := func(h *host.Host) {
		shop := h.Endpoint("shop", host.Plugin{Name: "pipe", Stdio: &host.Stdio{}}, map[string]any{"loopbck": true})
		host.Handle(shop.Subscription("orders", host.Options(map[string]any{"qos": 1})), acks)
	}

	h := host.New(host.WithPlugins(func(_ string, p host.Plugin, settings any) (host.Plugin, any) {
		if p.Name == "pipe" {
			p.InProcess = pipe.New()
		}
		return p, settings
	}))
	register(h)
	_, err := h.Explain(context.Background())
	var wrong *host.StartError
	if errors.As(err, &wrong) {
		for _, f := range wrong.Findings {
			fmt.Printf("%s %s; %s\n", f.Option, f.Message, f.Fix)
		}
	}
	// Output:
	// settings.loopbck is not known; did you mean loopback?
	// options.qos is not a known field; remove it: no fields are allowed here
}
