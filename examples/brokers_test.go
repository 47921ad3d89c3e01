// SPDX-License-Identifier: Apache-2.0

//go:build integration

package examples

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestExamplesOverBrokers(t *testing.T) {
	t.Parallel()
	b := pulsarbroker.Start(t, pulsarbroker.Config{})
	sea := mosquitto.Start(t, mosquitto.Config{})
	for _, tt := range []struct {
		name string
		args []string
	}{
		{"telemetry", []string{sea.URL()}},
		{"shared-workers", []string{sea.URL()}},
		{"request-reply", []string{sea.URL()}},
		{"counted-jobs", []string{b.URL()}},
		{"keyed-order", []string{b.URL()}},
		{"bridge", []string{sea.URL(), b.URL()}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			out, log := run(t, "..", "", append([]string{tt.name}, tt.args...)...)
			compare(t, tt.name, out, log)
		})
	}
	t.Run("first steps of the guide", func(t *testing.T) { pulsarFirstSteps(t, b.URL()) })
}

// pulsarFirstSteps sends an order to the guide's service file.
func pulsarFirstSteps(t *testing.T, url string) {
	dir := t.TempDir()
	guide, err := os.ReadFile("../docs/reference/transports/pulsar.md")
	if err != nil {
		t.Fatal(err)
	}
	file := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(string(guide))[1]
	for name, text := range map[string]string{
		"ship.yaml": strings.ReplaceAll(file, "pulsar://127.0.0.1:6650", url),
		"ship":      "#!/bin/sh\ncat > shipped\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	service(t, dir, "ship.yaml")
	run(t, dir, "", "longshore", "pub", "ship.yaml", "pulsar", "orders", "Pier 4")
	waittest.Until(t, "the handler has the order", func() bool {
		got, err := os.ReadFile(filepath.Join(dir, "shipped"))
		return err == nil && string(got) == "Pier 4"
	})
}

// service runs a service file until the test ends. It returns when the service is ready.
func service(t *testing.T, dir, file string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "longshore"), "run", file)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LONGSHORE_PLUGIN_DIR="+bin)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	log, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	serves, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for lines := bufio.NewScanner(log); lines.Scan(); {
			if strings.Contains(lines.Text(), "host is ready") {
				close(serves)
			}
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-ended
		_ = cmd.Wait() // stopped by SIGTERM
	})
	select {
	case <-serves:
	case <-ended:
		t.Fatalf("%s does not serve", file)
	}
}
