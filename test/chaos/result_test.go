// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"fmt"
	"io"
	"time"
)

// result is the outcome of a trial.
type result struct {
	cluster, fault                        string
	messages, lost, dead, repeated, exits int
	pause, barePause                      time.Duration // the longest gap in forwarding, for the service and the native client
	recovery, bareRecovery                time.Duration // the longest recovery, for the service and the native client
	unreadyAfter, stalledAfter            time.Duration // how long Health took to report a pause; 0 if it never did
	failed                                bool
}

// printResults writes a Markdown table.
func printResults(w io.Writer, results []result) {
	if len(results) == 0 {
		return
	}
	fmt.Fprintln(w, "\n| Cluster | Fault | Messages | Lost | Dead letters | Duplicates | Exits | Pause (bare) | Recovery (bare) | Unready after | Stall after | Result |")
	fmt.Fprintln(w, "|---|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|---|")
	for _, r := range results {
		fmt.Fprintf(w, "| %s | %s | %d | %d | %d | %d | %d | %s | %s | %s | %s | %s |\n",
			r.cluster, r.fault, r.messages, r.lost, r.dead, r.repeated, r.exits,
			compared(r.pause, r.barePause), compared(r.recovery, r.bareRecovery), seconds(r.unreadyAfter), seconds(r.stalledAfter), verdict(r.failed))
	}
	fmt.Fprintln(w)
}

func verdict(failed bool) string {
	if failed {
		return "**fail**"
	}
	return "pass"
}

func compared(service, bare time.Duration) string {
	return fmt.Sprintf("%.0f s (%.0f s)", service.Seconds(), bare.Seconds())
}

func seconds(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return fmt.Sprintf("%.0f s", d.Seconds())
}
