// SPDX-License-Identifier: Apache-2.0

//go:build integration

package prom_test

import (
	"os/exec"
	"strings"
	"testing"
)

func TestPromtoolAcceptsTheMetrics(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "promtool", "check", "metrics")
	cmd.Stdin = strings.NewReader(busyService(t))
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("promtool (installed by tools/needs.sh): %v\n%s", err, out)
	}
}

func TestAlertRulesPassTheirTests(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "promtool", "test", "rules", "../../../deploy/alerts_test.yml")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool (installed by tools/needs.sh): %v\n%s", err, out)
	}
}
