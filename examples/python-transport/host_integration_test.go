// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pythontransport

import (
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// The Python process is real; the other endpoint is on a broker in the test.
func TestServiceOnThePlugin(t *testing.T) {
	path := setUp(t)
	b := hosttest.NewBroker()
	h := host.New(hosttest.ReplaceEach(map[string]*hosttest.Broker{"out": b}), hosttest.Logger(t))
	orders := register(h, host.Plugin{Name: "sqlite", Path: path}, filepath.Join(t.TempDir(), "queue.db"))
	s := hosttest.Start(t, h, b)
	for _, order := range []string{"three loaves", "no bread"} {
		if _, err := orders.Publish(t.Context(), order); err != nil {
			t.Fatal(err)
		}
	}
	shipped, dead := b.WaitPublished(t, "shipped", 1), b.WaitPublished(t, "dead", 1)
	s.Wait()
	if shipped[0].Text() != `"three loaves"` || dead[0].Text() != `"no bread"` || dead[0].Header("x-longshore-attempts") != "2" {
		t.Errorf("shipped %v, dead %v %v", shipped, dead, dead[0].Headers)
	}
}
