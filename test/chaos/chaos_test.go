// SPDX-License-Identifier: Apache-2.0

//go:build integration

package chaos

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var (
	clusterNames = flag.String("clusters", "NATS", `the clusters to run, separated by spaces, or "all"`)
	faultNames   = flag.String("faults", "kill", `the faults to inject, separated by spaces, or "all"`)
	timed        = flag.Bool("timed", false, "keep all default timeouts, and compare the service's pauses with the bare client's")
)

var brokers = []broker{natsBroker{}, kafkaBroker{}, rabbitBroker{}}

// results has a row for each trial that has run.
var results []result

func TestMain(m *testing.M) {
	if config := os.Getenv(jobEnv); config != "" {
		if err := runJob(config); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	code := m.Run()
	printResults(os.Stdout, results)
	os.Exit(code)
}

func TestServiceSurvivesClusterFaults(t *testing.T) {
	chosen := choose(t, *faultNames, faults)
	for _, b := range choose(t, *clusterNames, brokers) {
		t.Run(b.String(), func(t *testing.T) {
			applicable := slices.DeleteFunc(slices.Clone(chosen), func(f fault) bool { return f.only != nil && f.only != b })
			if len(applicable) == 0 {
				t.Fatalf("none of the faults %v applies to %v: choose other faults or clusters", chosen, b)
			}
			c := startCluster(t, b)
			for _, f := range applicable {
				t.Run(f.name, func(t *testing.T) { runTrial(t, c, f) })
			}
		})
	}
}

// choose returns the items with the given names.
func choose[T fmt.Stringer](t *testing.T, names string, all []T) (chosen []T) {
	t.Helper()
	if names == "all" {
		return all
	}
	for name := range strings.FieldsSeq(names) {
		i := slices.IndexFunc(all, func(item T) bool { return item.String() == name })
		if i < 0 {
			t.Fatalf("unknown name %q: use any of %v", name, all)
		}
		chosen = append(chosen, all[i])
	}
	if len(chosen) == 0 {
		t.Fatalf("nothing is chosen: use any of %v", all)
	}
	return chosen
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
