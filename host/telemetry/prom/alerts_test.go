// SPDX-License-Identifier: Apache-2.0

package prom_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

var (
	selectorPattern = regexp.MustCompile(`[^:\w](longshore_\w+)(?:\{(.*?)\})?`)
	labelPattern    = regexp.MustCompile(`(\w+)=~?"(.*?)"`)
)

// selectors returns the labels of each metric selector in text, with the metric's name as the label __name__.
func selectors(text string) (all []map[string]string) {
	for _, metric := range selectorPattern.FindAllStringSubmatch(text, -1) {
		labels := map[string]string{"__name__": metric[1]}
		for _, label := range labelPattern.FindAllStringSubmatch(metric[2], -1) {
			labels[label[1]] = label[2]
		}
		all = append(all, labels)
	}
	return all
}

// selects reports whether selector can match series. Labels that vary between services match any value.
func selects(selector, series map[string]string) bool {
	for name, want := range selector {
		got, ok := series[name]
		switch name {
		case "job", "instance": // Prometheus adds these
		case "endpoint", "subscription":
			if !ok {
				return false
			}
		default:
			if !slices.Contains(strings.Split(want, "|"), got) {
				return false
			}
		}
	}
	return true
}

func readDeployFile(t *testing.T, name string) string {
	t.Helper()
	return filetest.Text(t, "../../../deploy/"+name)
}

func TestAlertRulesAndTheirCasesUseExportedMetricsAndLabels(t *testing.T) {
	exported := selectors(busyService(t) + backlogs(t))
	rules := readDeployFile(t, "alerts.yml")
	used := selectors(rules + readDeployFile(t, "alerts_test.yml"))
	// The recording rules keep the result label, so check the values used with those rules too.
	for _, results := range regexp.MustCompile(`result=~?"(.*?)"`).FindAllStringSubmatch(rules, -1) {
		for result := range strings.SplitSeq(results[1], "|") {
			used = append(used, map[string]string{"__name__": "longshore_settlements_total", "result": result})
		}
	}
	if len(used) == 0 {
		t.Fatal("found no metrics")
	}
	for _, selector := range used {
		if !slices.ContainsFunc(exported, func(series map[string]string) bool { return selects(selector, series) }) {
			t.Errorf("no exported series matches %v", selector)
		}
	}
}

// Each alert must both fire and stay silent within one promtool case. Staying silent in a case about other
// metrics would prove nothing.
func TestEveryAlertHasACaseInWhichItFiresAndIsSilent(t *testing.T) {
	cases := strings.Split(readDeployFile(t, "alerts_test.yml"), "- name: ")
	for _, rule := range strings.Split(readDeployFile(t, "alerts.yml"), "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		fires := regexp.MustCompile(`alertname: ` + name + `,?\s+exp_alerts:\s+[-*&]`)
		if !slices.ContainsFunc(cases, func(c string) bool { return fires.MatchString(c) && strings.Contains(c, "alertname: "+name+"}") }) {
			t.Errorf("alerts_test.yml has no case that checks %s both with and without exp_alerts", name)
		}
	}
}

// The LongshoreProblem alert covers every kind of problem by default. Each kind that it excludes must have
// its own alert, or be listed as exempt.
func TestEveryKindOfProblemHasOneAlertOrIsExempt(t *testing.T) {
	exempt := []string{
		"source_unread",        // a worker may be stopped on purpose
		"starting", "stopping", // these two occur in every deploy
		"unlisted", // this kind only marks a truncated list, which still has one problem of each kind
	}
	ownAlerts := map[string][]string{
		"LongshoreMessagesLost":       {"lost"},
		"LongshoreNotReady":           {"journal", "subscription", "move_missed"},
		"LongshoreBrokerUnavailable":  {"broker"},
		"LongshoreStalled":            {"pool", "journal_stalled", "broker_stalled", "registry"},
		"LongshoreDestinationFailing": {"destination"},
		"LongshoreHandlerSlow":        {"handler_slow"},
		"LongshoreHandlersFailing":    {"handlers_failing"},
		"LongshorePluginRestarting":   {"plugin"},
		"LongshoreMessagesDiscarded":  {"discarded"},
		"LongshoreDeadLettersStored":  {"dead_letters"},
		"LongshoreMoveUnfinished":     {"move"},
		"LongshoreRetryOverdue":       {"overdue"},
		"LongshoreRetriesStuck":       {"parked", "orphaned"},
		"LongshoreKeysHeld":           {"keys_held"},
		"LongshoreBacklogGrowing":     {"backlog"},
		"LongshoreBacklogStalled":     {"paused"},
	}
	rules := readDeployFile(t, "alerts.yml")
	accounted := slices.Concat(exempt, matchedKinds(rules, "=~"))
	for alert, kinds := range ownAlerts {
		if strings.Contains(rules, "- alert: "+alert+"\n") {
			accounted = append(accounted, kinds...)
		}
	}
	excluded := matchedKinds(rules, "!~")
	for _, kind := range slices.Concat(excluded, accounted) {
		switch {
		case !slices.Contains(diagnosis.Kinds(), diagnosis.Kind(kind)):
			t.Errorf("%s is not a kind of problem", kind)
		case !slices.Contains(accounted, kind):
			t.Errorf("LongshoreProblem excludes %s, which has no other alert and is not exempt", kind)
		case !slices.Contains(excluded, kind):
			t.Errorf("LongshoreProblem covers %s, which has another alert or is exempt", kind)
		}
	}
}

// matchedKinds returns the kinds that the rules list after a PromQL operator.
func matchedKinds(rules, operator string) (kinds []string) {
	for _, match := range regexp.MustCompile(`kind`+operator+`"(.*?)"`).FindAllStringSubmatch(rules, -1) {
		kinds = append(kinds, strings.Split(match[1], "|")...)
	}
	return kinds
}
