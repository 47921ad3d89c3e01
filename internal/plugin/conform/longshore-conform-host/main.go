// SPDX-License-Identifier: Apache-2.0

// Command longshore-conform-host is the test host that the conformance suite kills to
// simulate a host crash. It reads its configuration from stdin; see conform.HostMain.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/longshore-go/longshore/internal/plugin/conform"
)

func main() {
	if err := conform.HostMain(context.Background(), os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "longshore-conform-host:", err)
	}
	os.Exit(1)
}
