// SPDX-License-Identifier: Apache-2.0

package settings_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func TestURLHidesSecrets(t *testing.T) {
	for in, want := range map[settings.URL]string{
		"pulsar://ann:hunter2@broker:6650": "pulsar://[redacted]@broker:6650",
		"pulsar+ssl://hunter2@broker,b":    "pulsar+ssl://[redacted]@broker,b",
	} {
		var log bytes.Buffer
		slog.New(slog.NewTextHandler(&log, nil)).Info("x", "url", in)
		for _, got := range []string{fmt.Sprint(in), fmt.Sprintf("%s", in), fmt.Sprintf("%#v", in), fmt.Sprintf("%v", []settings.URL{in})} {
			if strings.Trim(got, "[]") != strings.Trim(want, "[]") {
				t.Errorf("%q is shown as %s, want %s", string(in), got, want)
			}
		}
		if strings.Contains(log.String(), "ter2") {
			t.Errorf("%q is logged as %s", string(in), &log)
		}
	}
}
