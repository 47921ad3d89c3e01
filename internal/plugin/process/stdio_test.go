// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = r.Close()
		_ = w.Close()
	})
	return r, w
}

// When the host is killed, its stdio plugin closes stdin too, so the previous command in a pipeline gets EPIPE.
func TestStdinEndsWithTheHost(t *testing.T) {
	t.Parallel()
	inR, inW := pipe(t)
	outR, outW := pipe(t)
	h := startHost(t, hostSetup{config: hostConfig{Stdio: true}, mode: "echo", attach: func(c *exec.Cmd) { c.Stdin, c.Stdout = inR, outW }})
	up := h.next("up")
	_ = inR.Close()
	_ = outW.Close()
	got := bufio.NewScanner(outR)
	for i := range 100 {
		if _, err := fmt.Fprintf(inW, "line %d\n", i); err != nil {
			t.Fatal(err)
		}
		if !got.Scan() || strings.TrimPrefix(got.Text(), "echo ") != fmt.Sprintf("line %d", i) {
			t.Fatalf("line %d: got %q, %v", i, got.Text(), got.Err())
		}
	}
	if !alive(up.PID) {
		t.Fatal("the plugin has exited")
	}
	h.signal(syscall.SIGKILL)
	waittest.Until(t, "the writer gets a broken pipe", func() bool {
		_, err := inW.WriteString("more\n")
		return syserr.Is(err, syscall.EPIPE)
	})
	h.waitGone()
	for got.Scan() {
	}
	if got.Err() != nil {
		t.Errorf("the host's stdout did not end: %v", got.Err())
	}
}
