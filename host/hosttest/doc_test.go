// SPDX-License-Identifier: Apache-2.0

package hosttest_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func registerShipping(h *host.Host) {
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle[[]byte](shop.Subscription("orders"), nil, host.Forward(shop.To("shipped")))
}

func TestShipping(t *testing.T) {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), hosttest.Logger(t))
	registerShipping(h) // the service's own setup code
	s := hosttest.Start(t, h)

	b.Deliver("orders", hosttest.Text("bread"))
	s.Wait() // until everything is settled
	if got := b.Published("shipped"); len(got) != 1 {
		t.Errorf("shipped %v, want one message", got)
	}
}

func TestPackageExampleMatchesTestedCode(t *testing.T) {
	doc := filetest.Text(t, "doc.go")
	tested := filetest.Text(t, "doc_test.go")
	example := regexp.MustCompile(`(?s)//\tfunc .*?\n//\t}`).FindString(doc)
	example = regexp.MustCompile(`(?m)^//\t?`).ReplaceAllString(example, "")
	if example == "" || !strings.Contains(tested, example) {
		t.Errorf("doc_test.go does not run this example:\n%s", example)
	}
}
