// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
)

// TestMain runs a host instead of the tests if envChild is set; see startChild. Otherwise it gives all
// tests one directory for their plugins' sockets, which must be empty at the end.
func TestMain(m *testing.M) {
	if config := os.Getenv(envChild); config != "" {
		os.Exit(childMain(config))
	}
	programtest.HideInstalled()
	paralleltest.AtMost(4)
	root, err := os.MkdirTemp("/tmp", "ls-k-") // a short path, because it will hold Unix sockets
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if err := os.Setenv("XDG_RUNTIME_DIR", root); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := pulsarShared.Run(m)
	if left := filesIn(root); len(left) > 0 {
		fmt.Fprintf(os.Stderr, "plugins left files behind: %s\n", strings.Join(left, ", "))
		code = max(code, 1)
	}
	_ = os.RemoveAll(root)
	os.Exit(code)
}

// filesIn lists the entries of dir and of its direct subdirectories.
func filesIn(dir string) []string {
	var out []string
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		out = append(out, e.Name())
		inner, _ := os.ReadDir(dir + "/" + e.Name())
		for _, i := range inner {
			out = append(out, e.Name()+"/"+i.Name())
		}
	}
	return out
}

// pulsarShared is the broker that the Pulsar tests share.
var pulsarShared pulsarbroker.Shared
