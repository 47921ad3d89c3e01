// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestWrongSettings(t *testing.T) {
	for _, raw := range []string{`{"address": "nowhere"}`, `{"address": "unix:"}`, `{"hold": "1ms"}`, `{"group": ""}`} {
		_, err := transport.Transport().Configure(pluginapi.Settings{Options: pluginapi.NewOptions([]byte(raw))})
		f, ok := errors.AsType[*core.Fault](err)
		if !ok || f.Code != core.FaultInvalid || len(f.Diagnostics) != 1 || !strings.Contains(raw, f.Diagnostics[0].Path) {
			t.Errorf("%s: %v", raw, err)
		}
	}
}
