// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// Status says whether a case passed, failed or was skipped.
type Status string

// The statuses.
const (
	Passed        Status = "passed"
	Failed        Status = "failed"
	NotApplicable Status = "not applicable" // the case does not match the plugin's capabilities
	NotRun        Status = "not run"        // the run did not prove the case's claim
)

// Label returns the status as people read it. Stored reports keep the value "not run".
func (s Status) Label() string {
	if s == NotRun {
		return "not proved"
	}
	return string(s)
}

// Result is the status of one case, with its details.
type Result struct {
	Case    string // Case.ID
	Claim   string // the requirement that was tested
	Section string // heading in docs/internals/protocol.md
	Status  Status
	Reason  string   // why the case was skipped
	Risk    string   // what a user risks, if the status is NotRun
	Faults  []string // failure messages in order, with advice on fixing them
	Notes   []string // observations such as duplicates and timings
	Log     []string // last lines of the plugin's log, if the case failed
	Time    time.Duration
}

// Report holds the results of a run.
type Report struct {
	Plugin   Plugin
	Started  time.Time
	Time     time.Duration
	Results  []Result // in the order of Cases
	Selected bool     // true if Options.Only excluded some cases
}

// Plugin describes the plugin that was tested.
type Plugin struct {
	Name         string
	Version      string
	Path         string
	Checksum     string // "sha256:hex" of the file
	Protocol     int
	Digest       string // "sha256:hex" of the capabilities; see Digest
	Subscription string // subscription name, with placeholders unexpanded
	Destination  string
	Settings     map[string]any // endpoint settings, with secrets redacted
	Options      map[string]any // subscription options, with secrets redacted
	Profiles     []core.Capabilities
	Publishing   *core.Publishing // nil if the plugin cannot publish to Destination
}

// Count returns the number of cases with status s.
func (r *Report) Count(s Status) int {
	n := 0
	for i := range r.Results {
		if r.Results[i].Status == s {
			n++
		}
	}
	return n
}
