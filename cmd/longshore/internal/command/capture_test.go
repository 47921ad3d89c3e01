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
	_, _ = c.w.WriteString("payload")
	c.finish(time.Now())
	if got.String() != "payload" {
		t.Errorf("got %q, want the payload", got.String())
	}
}
