// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/text/term"
)

func (a *App) moveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "move",
		Short: "Move a running service to another broker or consumer group",
		Long: `Move an endpoint of a running service to another transport or consumer group:

  1. begin stops its handlers, outbox and timers, and drains the old source
     into the journal. The application can keep committing.
  2. status shows when the source is drained.
  3. Deploy the new settings, with the same endpoint and subscription names.
  4. finish resumes the work, starting with the stored messages.

A move needs the PostgreSQL journal. Without one, or to rename a topic, stop the
publishers, and deploy once there is no backlog and no delayed message. After a
rename, run longshore retries move. End with longshore move dismiss.

` + journalAccessHelp,
		Example: `  longshore move begin
  longshore move status --wait 10m
  longshore move finish`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.PersistentFlags().Var(new(nameValue), "endpoint", "the endpoint's `NAME`, if there are several")
	cmd.AddCommand(a.moveBeginCommand(), a.moveStatusCommand(), a.moveFinishCommand(), a.moveAbortCommand(), a.moveDismissCommand())
	addServiceFlag(cmd)
	return cmd
}

// withMoves is like withJournalStore, but passes run the broker moves of the endpoint that --endpoint names.
func (a *App) withMoves(run func(*cobra.Command, *retries.Moves) error) func(*cobra.Command, []string) error {
	return a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
		return usageIfInvalid(run(cmd, s.Moves(flagValue(cmd, "endpoint"))))
	})
}

func (a *App) moveBeginCommand() *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "begin [JOURNAL]",
		Short: "Stop an endpoint's work, and drain its source into the journal",
		Long: `Stop an endpoint's handlers, outbox and timers on all replicas, and drain its source
into the journal. The move lasts until you finish or abort it. Run begin again to
change its limit.`,
		Args: cobra.MatchAll(exactlyOne("JOURNAL"), func(cmd *cobra.Command, _ []string) error {
			if limit < 1 && cmd.Flags().Changed("max-messages") {
				return fmt.Errorf("--max-messages cannot be %d: use a positive number", limit)
			}
			return nil
		}),
		RunE: a.withMoves(func(cmd *cobra.Command, m *retries.Moves) error {
			p, err := m.Begin(cmd.Context(), limit)
			if err != nil {
				return err
			}
			return a.print("text", nil, fmt.Sprintf("Endpoint %q is moving. Its handlers, outbox and timers wait, and the journal takes up to %d messages.\n"+
				"Deploy the new settings once longshore move status shows that it is drained.\n", p.Endpoint, p.Limit))
		}),
	}
	cmd.Flags().IntVar(&limit, "max-messages", 0, fmt.Sprintf("the most messages that the journal keeps for the endpoint's subscriptions (default %d)", sources.DefaultLimit))
	return cmd
}

func (a *App) moveStatusCommand() *cobra.Command {
	var (
		wait   time.Duration
		output string
	)
	cmd := &cobra.Command{
		Use:   "status [JOURNAL]",
		Short: "Show the progress of moves, and the sources that were left behind",
		Long: `Show the progress of moves, the sources that have changed outside a move, and those
that no replica reads. A moving subscription is in one of these states:

  drained   the broker has no unread, unacked or delayed messages
  draining  some remain, or may have arrived since the broker's last count
  unknown   the transport has reported no complete count

JSON output has moves, changes and unread.`,
		Args: exactlyOne("JOURNAL"),
		RunE: a.withMoves(func(cmd *cobra.Command, m *retries.Moves) error {
			var waitErr error
			if wait > 0 {
				waitErr = m.AwaitDrain(cmd.Context(), wait)
			}
			status, err := m.Status(cmd.Context())
			if err != nil {
				return err
			}
			return errors.Join(waitErr, a.print(output, status, status.Text()))
		}),
	}
	durationFlag(cmd, &wait, "wait", 0, "wait this long until the move is drained, or else exit with status 1")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) moveFinishCommand() *cobra.Command {
	var (
		wait               time.Duration
		force, yes, assume bool
	)
	cmd := &cobra.Command{
		Use:   "finish [JOURNAL]",
		Short: "Resume on the new broker, after the deploy",
		Long: `Resume on the new broker, after the deploy. It refuses, with exit status 1, while an
old replica is running, the source is not drained, a new subscription is not open,
or the new transport would refuse a stored publish.

It shows the new sources' backlogs and every destination of the service, and asks
whether all readers have subscribed. They can miss messages otherwise.

If a drain's state is unknown, check at the old broker that no unread, unacked or
delayed message is left, and add --assume-drained. All other checks still apply.`,
		Args: exactlyOne("JOURNAL"),
		RunE: a.withMoves(func(cmd *cobra.Command, m *retries.Moves) error {
			m.AssumeDrained = assume
			p, err := m.PrepareFinish(cmd.Context(), wait, force)
			if err != nil {
				return a.listBlockers(err)
			}
			a.note(retries.OutlookText(p))
			if !yes && !force {
				if err := a.confirmFinish(cmd, p); err != nil {
					return err
				}
			}
			assumed, err := m.Finish(cmd.Context(), force)
			if err != nil {
				return a.listBlockers(err)
			}
			a.note(retries.ListText("Assumed to be drained:", assumed))
			a.note(retries.ListText("Ignored because of --force:", p.Blockers))
			return a.print("text", nil, fmt.Sprintf("The move of endpoint %q has finished, and its work resumes.\n"+
				"Check the old source once more, remove its groups, and run longshore queue forget.\n", p.Endpoint))
		}),
	}
	durationFlag(cmd, &wait, "wait", 0, "wait this long for the deploy before refusing")
	cmd.Flags().BoolVar(&force, "force", false, "finish without the checks, which can leave messages behind")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "confirm that the destinations' readers have subscribed, and accept any warnings")
	cmd.Flags().BoolVar(&assume, "assume-drained", false, "vouch that the sources whose state is unknown are empty")
	return cmd
}

// confirmFinish asks the operator whether the readers of any destinations have subscribed at the new broker,
// which longshore cannot check. It asks about warnings only on a terminal, so that they do not block a script.
func (a *App) confirmFinish(cmd *cobra.Command, p *sources.Progress) error {
	if len(p.Warnings) > 0 && term.IsTerminal(a.In) {
		if err := a.confirm("Finish despite the warnings", "the move continues"); err != nil {
			return err
		}
	}
	if len(p.Check.Destinations) == 0 {
		return nil
	}
	if err := a.requireTerminal(cmd, "confirm that those readers have subscribed"); err != nil {
		return err
	}
	return a.confirm("Have all readers subscribed at the new broker", "the move continues")
}

// listBlockers prints the reasons if err is a sources.BlockedError. It returns err.
func (a *App) listBlockers(err error) error {
	if blocked, ok := errors.AsType[*sources.BlockedError](err); ok {
		a.note(retries.ListText("Before the move can finish:", blocked.Blockers))
	}
	return err
}

func (a *App) moveAbortCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "abort [JOURNAL]",
		Short: "Resume on the old broker, before the deploy",
		Long: `Resume on the old broker, starting with the messages that the move has stored. It
refuses while a replica with the new settings is running.`,
		Args: exactlyOne("JOURNAL"),
		RunE: a.withMoves(func(cmd *cobra.Command, m *retries.Moves) error {
			direct, err := m.Abort(cmd.Context(), force)
			if err != nil {
				return err
			}
			a.note(retries.DirectText("If you had deployed, some of these direct publishes may be at the new broker:", direct))
			return a.print("text", nil, fmt.Sprintf("The move of endpoint %q was aborted, and its work resumes.\n", m.Endpoint))
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "abort although new replicas are running")
	return cmd
}

func (a *App) moveDismissCommand() *cobra.Command {
	var subscription string
	cmd := &cobra.Command{
		Use:   "dismiss [JOURNAL]",
		Short: "End the reports of changed and unread sources",
		Long: `End the reports that a transport, group or queue store has changed outside a move, that
replicas disagree, or that no replica reads a source. Any messages stay where they are.

If --subscription names one that has not changed yet, its change in the next deploy
is not reported.`,
		Args: exactlyOne("JOURNAL"),
		RunE: a.withMoves(func(cmd *cobra.Command, m *retries.Moves) error {
			dismissed, err := m.Dismiss(cmd.Context(), subscription)
			switch {
			case err != nil:
				return err
			case len(dismissed) > 0:
				return a.print("text", nil, retries.ListText("Dismissed:", dismissed))
			default:
				return a.print("text", nil, "Nothing is reported.\n")
			}
		}),
	}
	cmd.Flags().Var((*nameValue)(&subscription), "subscription", "only the subscription with this `NAME`")
	return cmd
}
