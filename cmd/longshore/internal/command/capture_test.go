// SPDX-License-Identifier: Apache-2.0

package command

import (
	"strings"
	"testing"
	"time"
)

func TestOutputSurvivesAReaderThatMissedItsDeadline(t *testing.T) {
	var got strings.Builder
	c, err := newCapture(&got)
	if err != nil {
		t.Fatal(err)
	}
	defer closeAll(c.r)
	_ = c.r.SetReadDeadline(time.Now())
	c.copied <- <-c.copied
	payload := strings.Repeat("payload", 1000) // more than one read takes
	_, _ = c.w.WriteString(payload)
	c.finish(time.Now())
	if got.String() != payload {
		t.Errorf("got %d bytes, want the payload's %d", got.Len(), len(payload))
	}
}
