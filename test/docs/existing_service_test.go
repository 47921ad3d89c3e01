// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	existingServiceGuide   = "../../docs/guides/existing-service.md"
	existingServiceExample = "../../examples/existing-service/"
)

func TestExistingServiceGuideQuotesItsExample(t *testing.T) {
	var example string
	for _, name := range []string{"main.go", "shop.go", "shop_test.go", "shop.service"} {
		example += filetest.Text(t, existingServiceExample+name)
	}
	guide := filetest.Text(t, existingServiceGuide)
	blocks := codeBlocks(t, guide, "go")
	blocks = blocks[:len(blocks)-1] // TestEmbeddingGuide compiles the last one
	for _, block := range append(blocks, codeBlocks(t, guide, "ini")...) {
		if !strings.Contains(example, block) {
			t.Errorf("the example lacks:\n%s", block)
		}
	}
}

func TestExistingServiceSurvivesSIGHUPAndFinishesItsRequestsAtSIGTERM(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := programtest.BuildInto(dir, "./examples/existing-service"); err != nil {
		t.Fatal(err)
	}
	run(t, dir, "./existing-service explain", "orders on stream (file)")

	first := startShop(t, dir)
	first.Process.Signal(syscall.SIGHUP)
	first.log.Await(t, "reloading the configuration")
	first.beginOrder(1)()
	first.log.Await(t, "shipped order=1")

	finishOrder := first.beginOrder(2)
	first.Process.Signal(syscall.SIGTERM)
	waittest.Until(t, "the API's port is closed", func() bool { return !accepts(first.api) })
	finishOrder()
	first.awaitExit()

	second := startShop(t, dir)
	second.beginOrder(3)()
	second.log.Await(t, "shipped order=3")
	second.Process.Signal(syscall.SIGTERM)
	second.awaitExit()
	log := first.log.String() + second.log.String()
	for order := 1; order <= 3; order++ {
		if n := strings.Count(log, fmt.Sprint("shipped order=", order)); n != 1 {
			t.Errorf("order %d was shipped %d times, want once:\n%s", order, n, log)
		}
	}
}

// runningShop is a process of the guide's program.
type runningShop struct {
	*exec.Cmd
	t   *testing.T
	api string
	log *logtest.Log
}

func startShop(t *testing.T, dir string) runningShop {
	t.Helper()
	api, internal := fmt.Sprint("127.0.0.1:", freeport.Hold(t)), fmt.Sprint("127.0.0.1:", freeport.Hold(t))
	s := runningShop{exec.CommandContext(t.Context(), filepath.Join(dir, "existing-service"), "-listen", api, "-internal", internal), t, api, new(logtest.Log)}
	s.Dir, s.Env, s.Stderr = dir, []string{}, s.log
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Wait() })
	waittest.Until(t, "the shop is ready", func() bool {
		response, err := http.Get("http://" + internal + "/longshore/readyz")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK && accepts(api)
	})
	return s
}

// beginOrder returns once the server's handler waits for the request's body. finish sends the body.
func (s runningShop) beginOrder(id int) (finish func()) {
	s.t.Helper()
	conn, err := net.Dial("tcp", s.api)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	responses := bufio.NewReader(conn)
	expect := func(status int) {
		s.t.Helper()
		response, err := http.ReadResponse(responses, nil)
		if err != nil {
			s.t.Fatalf("%v:\n%s", err, s.log)
		}
		response.Body.Close()
		if response.StatusCode != status {
			s.t.Fatalf("got status %d, want %d:\n%s", response.StatusCode, status, s.log)
		}
	}
	body := fmt.Sprintf(`{"ID":%d,"Address":"Pier 4"}`, id)
	fmt.Fprintf(conn, "POST /orders HTTP/1.1\r\nHost: shop\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", len(body))
	expect(http.StatusContinue)
	return func() {
		s.t.Helper()
		io.WriteString(conn, body)
		expect(http.StatusAccepted)
	}
}

func (s runningShop) awaitExit() {
	s.t.Helper()
	if err := s.Wait(); err != nil {
		s.t.Fatalf("got %v, want status 0:\n%s", err, s.log)
	}
}

func accepts(address string) bool {
	conn, err := net.Dial("tcp", address)
	if err == nil {
		conn.Close()
	}
	return err == nil
}
