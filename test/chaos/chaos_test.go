// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var (
	clusterNames = flag.String("clusters", "NATS", `the clusters to run, separated by spaces, or "all"`)
	faultNames   = flag.String("faults", "kill", `the faults to inject, separated by spaces, or "cluster", "partitions", "setups", "everyday" or "all"`)
	budget       = flag.Int64("budget", 256<<20, "the memory budget of the service in everyday faults, in bytes; 0 for none")
	timed        = flag.Bool("timed", false, "keep all default timeouts, and compare the service's pauses with the bare client's")
)

var brokers = []broker{natsBroker{}, kafkaBroker{}, rabbitBroker{}, pulsarBroker{}, postgresBroker{}}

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
	chosen := chooseFaults(t).faults
	if len(chosen) == 0 {
		t.Skip("no cluster fault is chosen")
	}
	for _, b := range choose(t, *clusterNames, brokers) {
		t.Run(b.String(), func(t *testing.T) {
			applicable := slices.DeleteFunc(slices.Clone(chosen), func(f fault) bool { return !f.appliesTo(b) })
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

// choice holds the faults that the -faults flag selects, by kind.
type choice struct {
	faults     []fault
	partitions []partition
	setups     []setup
	everyday   []everydayFault
}

func chooseFaults(t *testing.T) (c choice) {
	t.Helper()
	switch *faultNames {
	case "cluster":
		return choice{faults: faults}
	case "partitions":
		return choice{partitions: partitions}
	case "setups":
		return choice{setups: setups}
	case "everyday":
		return choice{everyday: everydayFaults}
	}
	for _, chosen := range choose(t, *faultNames, slices.Concat(stringers(faults), stringers(partitions), stringers(setups), stringers(everydayFaults))) {
		switch chosen := chosen.(type) {
		case fault:
			c.faults = append(c.faults, chosen)
		case partition:
			c.partitions = append(c.partitions, chosen)
		case setup:
			c.setups = append(c.setups, chosen)
		case everydayFault:
			c.everyday = append(c.everyday, chosen)
		}
	}
	return c
}

func stringers[T fmt.Stringer](items []T) (all []fmt.Stringer) {
	for _, item := range items {
		all = append(all, item)
	}
	return all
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

// background runs f until the test ends or stop is called. stop waits for f to return.
func background(t *testing.T, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(ctx)
	}()
	stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(stop)
	return stop
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
