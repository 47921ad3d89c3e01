// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host/internal/health/stall"
)

// logOf returns what a replica logs when its health checks find these facts, one after another.
func logOf(t *testing.T, samples ...[]Facts) string {
	var out strings.Builder
	synctest.Test(t, func(*testing.T) {
		var (
			log    Log
			result Result
			memory Memory
		)
		for _, facts := range slices.Concat(samples...) {
			facts.Now = time.Now()
			result, memory = Derive(facts, memory)
			log.Update(slog.New(slog.NewTextHandler(&out, nil)), &result)
			time.Sleep(stall.Interval)
		}
	})
	return out.String()
}

// during returns the samples for a period of length d in which the findings do not change.
func during(d time.Duration, findings ...Finding) []Facts {
	return slices.Repeat([]Facts{{Findings: findings}}, int(d/stall.Interval))
}

func TestLogNamesAProblemWhenItBeginsAndEnds(t *testing.T) {
	changed := Finding{Kind: SourceChanged, Endpoint: "bus", Subscription: "orders", Cause: "296 are left"}
	got := logOf(t, during(time.Minute, changed), during(time.Hour))
	const attrs = " code=L-PROBLEM kind=source_changed severity=warning endpoint=bus subscription=orders "
	want := `level=WARN msg="problem has begun"` + attrs + `headline="296 are left"` + "\n" +
		`level=INFO msg="problem has ended"` + attrs + "duration=55s\n"
	if diff := cmp.Diff(want, regexp.MustCompile(`time=\S+ `).ReplaceAllString(got, "")); diff != "" {
		t.Errorf("log (-want +got):\n%s", diff)
	}
}

func TestLogHasOneRecordForEachRealChange(t *testing.T) {
	brief := func(findings ...Finding) []Facts { return during(endsAfter-stall.Interval, findings...) }
	long := func(findings ...Finding) []Facts { return during(2*endsAfter, findings...) }
	broker, parked := Finding{Kind: Broker}, Finding{Kind: Parked}
	warning, critical := Finding{Kind: Plugin}, Finding{Kind: Plugin, Critical: true}
	for name, c := range map[string]struct {
		samples [][]Facts
		want    string
	}{
		"it flaps":           {[][]Facts{brief(broker), brief(), brief(broker), brief()}, "broker begun"},
		"it returns later":   {[][]Facts{brief(broker), long(), brief(broker)}, "broker begun, broker ended, broker begun"},
		"its severity flaps": {[][]Facts{long(warning), long(critical), long(warning), long(critical)}, "plugin begun, plugin become critical"},
		"another hides it":   {[][]Facts{long(parked), long(parked, broker), long(parked)}, "parked begun, broker begun, broker ended"},
		"it is an effect":    {[][]Facts{long(parked, broker)}, "broker begun"},
		"on another replica": {[][]Facts{{{Others: []Report{{Replica: "b", Findings: []Finding{broker}}}}}}, ""},
		"its figures change": {
			[][]Facts{long(Finding{Kind: SourceChanged, Cause: "2 are left"}), long(Finding{Kind: SourceChanged, Cause: "3 are left"})},
			"source_changed begun",
		},
		"dead letters spread": {
			[][]Facts{long(Finding{Kind: DeadLetters, Subscription: "a"}), long(Finding{Kind: DeadLetters})},
			"dead_letters begun",
		},
		"two subscriptions": {
			[][]Facts{long(Finding{Kind: Paused, Subscription: "a"}, Finding{Kind: Paused, Subscription: "b"})},
			"paused begun, paused begun",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var records []string
			for _, m := range regexp.MustCompile(`problem has (.*?)".* kind=(\w+)`).FindAllStringSubmatch(logOf(t, c.samples...), -1) {
				records = append(records, m[2]+" "+m[1])
			}
			if got := strings.Join(records, ", "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestLogOmitsTextThatCanComeFromAMessage(t *testing.T) {
	const private = "4111-1111"
	for _, kind := range Kinds() {
		f := Finding{Kind: kind, Error: private, Destination: private, Detail: private}
		switch kind {
		case HandlersFailing:
			f.Cause = private // for this kind, Cause holds the message's ID
		case Broker:
			f.Detail = "kafka" // for this kind, Detail comes from the settings, so it may be logged
		}
		got := logOf(t, during(2*time.Minute, f), during(endsAfter))
		if strings.Count(got, "L-PROBLEM") != 2 || strings.Contains(got, private) {
			t.Errorf("%s is logged as:\n%s", kind, got)
		}
	}
}

func TestLogDoesNotWarnAboutDeliberateDrops(t *testing.T) {
	if got := logOf(t, during(time.Minute, Finding{Kind: Discarded})); !strings.Contains(got, `INFO msg="problem has begun"`) {
		t.Errorf("got %q, want a record at Info", got)
	}
}
