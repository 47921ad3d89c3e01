// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package examples

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func init() {
	programs = append(programs, "./plugins/mqtt/longshore-transport-mqtt", "./plugins/pulsar/longshore-transport-pulsar")
	programs = append(programs, "./plugins/kafka/longshore-transport-kafka", "./plugins/postgres/longshore-transport-postgres")
	programs = append(programs, "./internal/testkit/longshore-shop")
	for _, name := range []string{"shared-workers", "keyed-order", "shop", "shipping"} {
		programs = append(programs, "./examples/"+name)
	}
}

func TestExamplesOverBrokers(t *testing.T) {
	t.Parallel()
	pulsar := pulsarbroker.Start(t, pulsarbroker.Config{})
	mqtt := mosquitto.Start(t, mosquitto.Config{})
	for _, tt := range []struct {
		name string
		args []string
	}{
		{"shared-workers", []string{mqtt.URL()}},
		{"keyed-order", []string{pulsar.URL()}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			out, log := run(t, t.TempDir(), "", append([]string{tt.name}, tt.args...)...)
			compare(t, tt.name, out, log)
		})
	}
	t.Run("first steps of the guide", func(t *testing.T) { pulsarFirstSteps(t, pulsar.URL()) })
}

// pulsarFirstSteps sends an order to the guide's service file.
func pulsarFirstSteps(t *testing.T, url string) {
	dir := t.TempDir()
	guide := filetest.Text(t, "../../docs/reference/transports/pulsar.md")
	file := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(guide)[1]
	for name, text := range map[string]string{
		"ship.yaml": strings.ReplaceAll(file, "pulsar://127.0.0.1:6650", url),
		"ship":      "#!/bin/sh\ncat > shipped\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	script := fmt.Sprintf("cd '%s'; exec '%s/longshore' run ship.yaml", dir, bin)
	service := startScript(t, script, "host is ready")
	t.Cleanup(func() { stopCleanly(t, service) })
	run(t, dir, "", "longshore", "pub", "ship.yaml", "pulsar", "orders", "Pier 4")
	waittest.Until(t, "the handler has the order", func() bool {
		got, err := os.ReadFile(filepath.Join(dir, "shipped"))
		return err == nil && string(got) == "Pier 4"
	})
}
