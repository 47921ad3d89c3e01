// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"bytes"
	"os"
	"regexp"
	"testing"
)

func TestGuideQuotesTheRunnableExample(t *testing.T) {
	guide, err := os.ReadFile("../../docs/internals/writing-a-transport.md")
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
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
