// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"bytes"
	"regexp"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestGuideQuotesTheRunnableExample(t *testing.T) {
	guide := filetest.Read(t, "../../docs/internals/writing-a-transport.md")
	example := filetest.Read(t, "example_test.go")
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllSubmatch(guide, -1)
	if len(blocks) == 0 {
		t.Fatal("the guide has no Go code")
	}
	for _, block := range blocks {
		if !bytes.Contains(example, block[1]) {
			t.Errorf("example_test.go does not contain this code from the guide:\n%s", block[1])
		}
	}
}
