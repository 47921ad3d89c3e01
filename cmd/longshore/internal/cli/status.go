// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/admin"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/text/term"
)

const (
	maxStatusBytes = 16 << 20
	maxStatusText  = 500    // most characters printed for one name or reason
	outboxLimit    = 10_000 // Health.Outbox stops counting at this value
)

func (a *App) statusCommand() *cobra.Command {
	var (
		output  string
		timeout time.Duration
		live    bool
	)
	cmd := &cobra.Command{
		Use:   "status [ADDRESS]",
		Short: "Show the state of a running service",
		Long: `Show whether a service started with --admin is ready, and list its problems, worst
first. Most problems, such as failing handlers or a full queue, leave it ready.
In the suggested commands, JOURNAL is the service file, or the journal's path or URL.

With a token, the output also has the handlers' errors, endpoints, subscriptions,
counters, and the replicas that share a PostgreSQL journal.

The exit status is 0 if the service is ready, and 1 if it is not or does not answer.
With --live it is 0 while the service runs, even during a broker outage. Use that
for a health check that restarts the service.

` + adminAccessHelp,
		Example: "  longshore status\n  longshore status 127.0.0.1:9090",
		Args:    exactlyOne("ADDRESS"),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := a.newAdminClient(args[0])
			if err = cmp.Or(checkAdminTimeout(timeout), err); err != nil {
				return &usageError{cmd.CommandPath(), err}
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			path, query := "api/v1/status", ""
			if live {
				path, client.token = "livez", ""
			} else if client.token == "" {
				path, query = "readyz", "verbose"
			}
			var s admin.Status // the health probes' responses decode into a subset of this type's fields
			body, err := client.get(ctx, path, query, &s, func() bool { return s.State != "" })
			if err != nil {
				return fmt.Errorf("get the status of %s: %w", client.base.Host, err)
			}
			switch {
			case output == "json":
				err = term.WriteJSON(a.Out, body)
			case live:
				_, err = fmt.Fprintf(a.Out, "The host is %s\n", escapeStatusText(s.State))
			default:
				err = a.printStatus(s, client.token != "")
			}
			switch {
			case err == nil && live && s.State == host.StateStopped:
				return errors.New("the service has stopped")
			case err == nil && !live && !s.Ready:
				return errors.New("the service is not ready")
			}
			return err
		},
	}
	outputFlag(cmd, &output, "text", "json")
	cmd.Flags().BoolVar(&live, "live", false, "check liveness instead of readiness")
	addAdminTimeoutFlag(cmd, &timeout)
	return cmd
}

func (a *App) printStatus(s admin.Status, detailed bool) error {
	var text strings.Builder
	a.writeVerdict(&text, s)
	if detailed {
		writeStatusTables(&text, s)
	} else {
		if len(s.Problems) > 0 {
			text.WriteString("\n")
		}
		fmt.Fprintf(&text, "For details, pass the console link or set %s.\n", serve.TokenVariable)
	}
	w := tabwriter.NewWriter(a.Out, 0, 0, 2, ' ', 0)
	_, err := io.WriteString(w, text.String())
	if err = cmp.Or(err, w.Flush()); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

func writeStatusTables(text *strings.Builder, s admin.Status) {
	text.WriteString("\nENDPOINT\tTRANSPORT\tSTATE\tRESTARTS\tPUBLISHED\tDISCARDED\n")
	for _, e := range s.Endpoints {
		fmt.Fprintf(text, "%s\t%s\t%s\t%d\t%d\t%d\n", escapeStatusText(e.Name), escapeStatusText(e.Transport), escapeStatusText(e.State),
			e.Restarts, e.Published.Confirmed, e.Lost)
	}
	text.WriteString("\nSUBSCRIPTION\tENDPOINT\tSTATE\tRECEIVED\tACKED\tRETRIED\tDEAD\tDROPPED\tIN FLIGHT\n")
	for _, e := range s.Endpoints {
		for _, sub := range e.Subscriptions {
			c := sub.Counters
			fmt.Fprintf(text, "%s\t%s\t%s\t%d\t%d\t%d\t%d\t%d\t%d\n", escapeStatusText(sub.Name), escapeStatusText(e.Name), subscriptionState(sub),
				c.Received, c.Acked, c.Retried, c.DeadLettered, c.Dropped, c.InWork)
		}
	}
	writeWaited(text, s)
	writeLocalRetries(text, s)
	writeDuplicates(text, s)
	writeBacklogs(text, s)
	writeRateLimits(text, s)
	writeStalls(text, s.Stalls)
	if s.CountsStale {
		text.WriteString("\nStored messages and replicas: unknown while the journal is failing\n")
	} else {
		writeStored(text, s)
	}
}

// writeWaited splits the count of retries, for the subscriptions in which some were not failures.
func writeWaited(text *strings.Builder, s admin.Status) {
	title := "\nSUBSCRIPTION\tENDPOINT\tRETRIED AFTER A FAILURE\tONLY WAITED\n"
	for _, e := range s.Endpoints {
		for _, sub := range e.Subscriptions {
			if c := sub.Counters; c.Waited > 0 {
				fmt.Fprintf(text, "%s%s\t%s\t%d\t%d\n", title, escapeStatusText(sub.Name), escapeStatusText(e.Name), c.Retried-c.Waited, c.Waited)
				title = ""
			}
		}
	}
}

// writeLocalRetries lists the subscriptions that have waiting messages.
func writeLocalRetries(text *strings.Builder, s admin.Status) {
	title := "\nSUBSCRIPTION\tENDPOINT\tLOCAL RETRIES\tHELD KEYS\tHELD MESSAGES\tSNOOZED\n"
	for _, e := range s.Endpoints {
		for _, sub := range e.Subscriptions {
			if sub.LocalRetries+sub.HeldKeys+sub.Held+sub.Snoozed > 0 {
				stored := fmt.Sprintf("%d\t%d\t%d", sub.LocalRetries, sub.HeldKeys, sub.Held)
				if s.CountsStale {
					stored = "unknown\tunknown\tunknown"
				}
				fmt.Fprintf(text, "%s%s\t%s\t%s\t%d\n", title, escapeStatusText(sub.Name), escapeStatusText(e.Name), stored, sub.Snoozed)
				title = ""
			}
		}
	}
}

// writeStored prints the counts of messages in the service's journal and queues.
func writeStored(text *strings.Builder, s admin.Status) {
	waiting, scheduled := s.Waiting, s.Scheduled
	for _, p := range s.Pending {
		waiting += p.QueuedRetries
		scheduled += p.QueuedDelayed
	}
	fmt.Fprintf(text, "\nRetries: %d waiting, %d parked\n", waiting, s.Parked)
	if scheduled > 0 {
		fmt.Fprintf(text, "Scheduled messages: %d\n", scheduled)
	}
	if s.Orphaned > 0 {
		fmt.Fprintf(text, "Orphaned messages: %d\n", s.Orphaned)
	}
	if wait := time.Since(s.OverdueSince); !s.OverdueSince.IsZero() && wait >= time.Second {
		fmt.Fprintf(text, "A stored message is overdue by %v.\n", wait.Round(time.Second))
	}
	if s.DeadLetters > 0 {
		fmt.Fprintf(text, "Dead letters: %d stored, the oldest %v ago\n", s.DeadLetters, age(s.OldestDeadLetter))
	}
	if len(s.Replicas) > 0 {
		writeReplicas(text, s)
	}
}

// writeDuplicates lists the subscriptions whose inbox has skipped a message.
func writeDuplicates(text *strings.Builder, s admin.Status) {
	title := "\nSUBSCRIPTION\tENDPOINT\tDUPLICATES SKIPPED\n"
	for _, e := range s.Endpoints {
		for _, sub := range e.Subscriptions {
			if sub.Duplicates > 0 {
				fmt.Fprintf(text, "%s%s\t%s\t%d\n", title, escapeStatusText(sub.Name), escapeStatusText(e.Name), sub.Duplicates)
				title = ""
			}
		}
	}
}

// writeBacklogs prints a table of backlogs and handler ages, if any subscription has one to show.
func writeBacklogs(text *strings.Builder, s admin.Status) {
	var rows strings.Builder
	var needed bool
	for _, e := range s.Endpoints {
		for _, sub := range e.Subscriptions {
			backlog, handler := "unknown", "-"
			if sub.Backlog != nil {
				backlog, needed = strconv.Itoa(*sub.Backlog-sub.QueuedRetries), true
			}
			if !sub.OldestHandler.IsZero() {
				handler, needed = age(sub.OldestHandler).String(), true
			}
			fmt.Fprintf(&rows, "%s\t%s\t%s\t%s\n", escapeStatusText(sub.Name), escapeStatusText(e.Name), backlog, handler)
		}
	}
	if needed {
		text.WriteString("\nSUBSCRIPTION\tENDPOINT\tBACKLOG\tOLDEST HANDLER\n" + rows.String())
	}
}

// writeRateLimits prints each subscription's local and shared rate limits. One column shows whether messages
// are waiting, because the host does not report which limit delays them.
func writeRateLimits(text *strings.Builder, s admin.Status) {
	title := "\nSUBSCRIPTION\tENDPOINT\tRATE LIMIT\tMESSAGES WAITING\n"
	for _, e := range s.Endpoints {
		for _, sub := range e.Subscriptions {
			limits := describeRates(sub.RateLimit, sub.SharedRateLimit)
			if limits == "" {
				continue
			}
			waiting := "no"
			if sub.RateLimited {
				waiting = "yes"
			}
			fmt.Fprintf(text, "%s%s\t%s\t%s\t%s\n", title, escapeStatusText(sub.Name), escapeStatusText(e.Name), limits, waiting)
			title = ""
		}
	}
}

// describeRates returns a string such as "10/s, burst 1, shared as mail". It omits rates that are zero.
func describeRates(rates ...host.Rate) string {
	var parts []string
	for _, r := range rates {
		if r.PerSecond == 0 {
			continue
		}
		part := fmt.Sprintf("%.7g/s, burst %d", r.PerSecond, r.Burst)
		if r.Name != "" {
			part += ", shared as " + escapeStatusText(r.Name)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}

func writeStalls(text *strings.Builder, stalls []host.Stall) {
	if len(stalls) > 0 {
		text.WriteString("\nSTALLED SINCE\tWAITS FOR\tENDPOINT\tSUBSCRIPTION\tDESTINATION\n")
	}
	cell := func(name string) string { return escapeStatusText(cmp.Or(name, "-")) }
	for _, s := range stalls {
		fmt.Fprintf(text, "%s\t%s\t%s\t%s\t%s\n", s.Since.UTC().Format(time.RFC3339), cell(s.WaitsFor), cell(s.Endpoint), cell(s.Subscription), cell(s.Destination))
	}
}

func writeReplicas(text *strings.Builder, s admin.Status) {
	var more string
	if s.Outbox >= outboxLimit {
		more = " or more"
	}
	fmt.Fprintf(text, "Outbox: %d%s waiting\n\nREPLICA\tSTARTED\tLAST HEARTBEAT\n", s.Outbox, more)
	for _, r := range s.Replicas {
		fmt.Fprintf(text, "%s\t%s\t%s\n", replicaName(r.Name, r.Self), r.Started.UTC().Format(time.RFC3339), r.Seen.UTC().Format(time.RFC3339))
	}
	text.WriteString("\nThe counters are this replica's. Stored messages and the outbox cover all replicas.\n")
}

func replicaName(name string, self bool) string {
	if self {
		return escapeStatusText(name) + " (this one)"
	}
	return escapeStatusText(name)
}

// age returns the time since t. It is never negative, even if the service's clock is ahead of ours.
func age(t time.Time) time.Duration { return max(time.Since(t), 0).Round(time.Second) }

func escapeStatusText[T ~string](text T) string { return term.Escape(string(text), maxStatusText) }
