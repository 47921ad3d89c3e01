// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"regexp"
	"testing"
)

func TestGuidesHaveValidServiceFiles(t *testing.T) {
	t.Parallel()
	for _, transport := range transports {
		blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(readTransportPage(t, transport), -1)
		if len(blocks) == 0 {
			t.Errorf("the %s page has no service file", transport)
		}
		for _, b := range blocks {
			r := finish(t, command(t, "explain", service(t, b[1])))
			if r.status != 0 {
				t.Errorf("%s: got status %d:\n%s\n%s", transport, r.status, b[1], r.err)
			}
			checkSummaries(t, r.out)
		}
	}
}
