// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestEveryAlertPointsToItsSectionOfTheOnCallGuide(t *testing.T) {
	var alerts, sections []string
	for _, rule := range strings.Split(filetest.Text(t, "../../deploy/alerts.yml"), "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		alerts = append(alerts, name)
		runbook := "runbook: docs/guides/on-call.md#" + strings.ToLower(name) + "\n"
		if !strings.Contains(rule, runbook) {
			t.Errorf("%s lacks the annotation %q", name, runbook)
		}
	}
	heading := regexp.MustCompile(`(?m)^## (Longshore\w+)$`)
	for _, m := range heading.FindAllStringSubmatch(filetest.Text(t, "../../docs/guides/on-call.md"), -1) {
		sections = append(sections, m[1])
	}
	if diff := cmp.Diff(sections, alerts); diff != "" {
		t.Errorf("on-call.md (-sections +alerts):\n%s", diff)
	}
}
