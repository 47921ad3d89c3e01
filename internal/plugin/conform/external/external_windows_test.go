// SPDX-License-Identifier: Apache-2.0

package external

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

// TestMain also serves as an injector and a collector, which copy lines to and from the plugin's pipe.
func TestMain(m *testing.M) {
	handle, err := strconv.Atoi(os.Getenv("LONGSHORE_CONFORM_HANDLE"))
	if err != nil {
		leaktest.Main(m)
		return
	}
	pipe := os.NewFile(uintptr(handle), "pipe")
	if os.Args[1] == "inject" {
		_, err = io.Copy(pipe, os.Stdin)
	} else {
		fmt.Println(`{"ready":true}`)
		_, err = io.Copy(os.Stdout, pipe)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func TestCommandsInheritThePluginsPipe(t *testing.T) {
	self, err := os.Executable()
	r, w, pipeErr := os.Pipe()
	if err := errors.Join(err, pipeErr); err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	at := conform.Place{Name: "q", Stdin: w, Stdout: r}
	if err := Inject([]string{self, "inject"})(t.Context(), at, []core.Message{{Payload: []byte("x")}}); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var got string
	err = Collect([]string{self, "collect"})(ctx, at, func() {}, func(m core.Message) {
		got = string(m.Payload)
		stop()
	})
	if err != nil || got != "x" {
		t.Errorf("got %q, %v; want x", got, err)
	}
}
