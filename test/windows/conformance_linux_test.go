// SPDX-License-Identifier: Apache-2.0

//go:build integration && emulation

package windows

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
)

func TestConformance(t *testing.T) {
	const settingsDir = "tools/conformance/"
	for name, totals := range map[string]string{
		"file":       "80 passed, 0 failed",
		"file-group": "92 passed, 0 failed",
		"mqtt":       "88 passed, 0 failed",
		"pipe":       "73 passed, 0 failed",
		"zmq":        "71 passed, 0 failed",
	} {
		t.Run(name, func(t *testing.T) {
			transport, _, _ := strings.Cut(name, "-")
			args := []string{"conform", "Z:" + *programs + "/longshore-transport-" + transport + ".exe"}
			settings := filetest.Text(t, filepath.Join(checkout, settingsDir, name+".yaml"))
			if transport == "mqtt" {
				broker := mosquitto.Start(t, mosquitto.Config{Quiet: true})
				settings = strings.Replace(settings, "mqtt://127.0.0.1:1883", broker.URL(), 1)
				args = append(args, "--broker", broker.Address(), "--collect", "Z:"+*programs+"/longshore-mqtt-outside.exe collect")
			}
			args = append(args, "--settings", "Z:"+filetest.Temp(t, "settings.yaml", settings))
			options := settingsDir + "options/" + name + ".yaml"
			if _, err := os.Stat(filepath.Join(checkout, options)); err == nil {
				args = append(args, "--options", options)
			}
			if report := longshore(t, checkout, args...); !strings.Contains(report, totals) {
				t.Errorf("want %s:\n%s", totals, report)
			}
		})
	}
}
