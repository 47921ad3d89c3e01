// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// Reports and the --run flag rely on the form of case ids.
func TestCasesAreUniqueAndComplete(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range Cases() {
		area, name, _ := strings.Cut(c.ID, "/")
		if area == "" || name == "" || strings.ToLower(c.ID) != c.ID {
			t.Errorf("got id %q, want area/name in lower case", c.ID)
		}
		if seen[c.ID] {
			t.Errorf("duplicate id %s", c.ID)
		}
		seen[c.ID] = true
		if c.risk() == "" {
			t.Errorf("%s does not say what a user risks if it is not proved", c.ID)
		}
		if c.Section == "" || !strings.HasSuffix(c.Claim, ".") || !strings.HasSuffix(c.Fix, ".") || c.Run == nil {
			t.Errorf("%s needs a section, a claim and a fix that are sentences, and a Run function", c.ID)
		}
	}
}

func TestEveryOptionalInterfaceHasACase(t *testing.T) {
	required := []string{"Transport", "Endpoint", "Conn", "Subscription", "Session", "Memory"}
	caseOf := map[string]string{
		"Addresser":          "setup/addresses",
		"DestinationFinder":  "publish/find-destination",
		"Drainer":            "stop/idle",
		"Finisher":           "unsettled/count-after-restart",
		"HandoverRequester":  "unsettled/handover",
		"Holder":             "settle/requeue-delayed",
		"IntakeStopper":      "stop/verdicts-after",
		"LateAcker":          "unsettled/late-ack",
		"LinkReporter":       "process/link",
		"OwnershipConfirmer": "unsettled/ownership",
		"Pauser":             "credit/pause",
		"Pinger":             "unsettled/outage",
		"ProblemReporter":    "stats/problem",
		"PublishAborter":     "publish/abort",
		"QueueChanger":       "queue/delete",
		"QueueLister":        "queue/list",
		"Releaser":           "settle/release",
		"Requester":          "request/reply",
		"Resumer":            "unsettled/after-kill",
		"SchemaFinder":       "schema/find",
		"Seeker":             "seek/positions",
		"SourceFinder":       "setup/find-source",
		"StatsReporter":      "stats/backlog",
		"SubscriptionPruner": "setup/prune",
	}
	declaration := regexp.MustCompile(`(?m)^type ([A-Z]\w*) interface`)
	sdk, _ := filepath.Glob("../../../pluginapi/*.go")
	driver, _ := filepath.Glob("../../../pluginapi/driver/*.go")
	for _, file := range slices.Concat(sdk, driver) {
		source := filetest.Text(t, file)
		for _, match := range declaration.FindAllStringSubmatch(source, -1) {
			name := match[1]
			if !slices.Contains(required, name) && !slices.ContainsFunc(Cases(), func(c Case) bool { return c.ID == caseOf[name] }) {
				t.Errorf("no case calls %s", name)
			}
			delete(caseOf, name)
		}
	}
	if len(caseOf) > 0 {
		t.Errorf("found no declaration of %v", caseOf)
	}
}
