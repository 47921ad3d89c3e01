// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

func TestLargestMessage(t *testing.T) {
	if testing.Short() {
		t.Skip("needs messages of the largest size; make test runs it")
	}
	b := open(t, settings.Settings{Path: newPath(t)}, pluginapi.Usage{})
	s := b.subscribe("k", fromEnd)
	defer closeSub(t, s)
	payload := strings.Repeat("x", file.MaxPublish-2)
	if rs := b.publish(servicetest.Message("k", payload, "a", "b")); rs[0].Status != pluginapi.ReceiptConfirmed {
		t.Fatal(rs[0].Fault)
	}
	ds, _ := b.take(s, 1)
	if got := ds[0].Message; string(got.Payload) != payload || len(got.Headers) != 2 {
		t.Errorf("got %d bytes, %v", len(got.Payload), got.Headers)
	}
}
