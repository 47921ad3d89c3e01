// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/admin"
)

const pauseTargetHelp = `SUBSCRIPTION is a name from longshore status. If several endpoints have it, write
NAME@ENDPOINT or add --endpoint. JSON output has endpoint, subscription, paused and
all_replicas.

` + adminAccessHelp + `
The read-only token is not enough.`

// pauseArgs holds the arguments of pause and resume.
type pauseArgs struct {
	address, subscription string
	endpoint, output      string
	timeout               time.Duration
}

// pauseResult is the output of pause and resume.
type pauseResult struct {
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription"`
	Paused       bool   `json:"paused"`
	AllReplicas  bool   `json:"all_replicas"` // true if the journal is shared, so the change reaches every replica

	dropsOverflow bool
}

func (a *App) pauseCommand() *cobra.Command {
	return a.pauseOrResumeCommand(&cobra.Command{
		Use:   "pause [ADDRESS] SUBSCRIPTION",
		Short: "Stop handling a subscription's messages",
		Long: `Stop handling a subscription's messages and retries, as the console's Pause does.
Running handlers finish, and the service stays ready.

Some sources, such as MQTT, drop new messages once their queue is full. Their
messages wait in the journal instead. If they cannot, the command prints a warning.

With a PostgreSQL journal, the pause applies to every replica and lasts through
restarts, until longshore resume. If the database is down, the command fails, and
may affect only the replica at ADDRESS. With SQLite or no journal, a restart ends
the pause.

` + pauseTargetHelp,
		Example: `  longshore pause orders
  longshore pause 127.0.0.1:9090 orders@broker`,
	})
}

func (a *App) resumeCommand() *cobra.Command {
	return a.pauseOrResumeCommand(&cobra.Command{
		Use:   "resume [ADDRESS] SUBSCRIPTION",
		Short: "Continue a paused subscription",
		Long: `Continue a paused subscription, as the console's Resume does. With a PostgreSQL
journal, this applies to every replica. It does not close an open circuit breaker.

` + pauseTargetHelp,
		Example: "  longshore resume orders",
	})
}

// pauseOrResumeCommand adds the arguments, flags and action that the pause and resume commands share.
// The command's name selects the admin API route.
func (a *App) pauseOrResumeCommand(cmd *cobra.Command) *cobra.Command {
	var p pauseArgs
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := exactlyOne("SUBSCRIPTION")(cmd, args[1:]); err != nil {
			return err
		}
		p.address, p.subscription = args[0], args[1]
		return checkAdminTimeout(p.timeout)
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		client, err := a.newAdminClient(p.address)
		if err != nil {
			return &usageError{cmd.CommandPath(), err}
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), p.timeout)
		defer cancel()
		result, err := p.request(ctx, client, cmd.Name())
		if err != nil {
			return fmt.Errorf("%s through %s: %w", cmd.Name(), client.base.Host, err)
		}
		if result.Paused && result.dropsOverflow {
			a.note("Warning: this subscription's source drops new messages once its queue is full, and those cannot be recovered. " +
				"Run longshore resume as soon as you can.\n")
		}
		return a.print(p.output, result, result.text())
	}
	cmd.Flags().Var((*nameValue)(&p.endpoint), "endpoint", "the endpoint's `NAME`, if several have the subscription")
	addAdminTimeoutFlag(cmd, &p.timeout)
	outputFlag(cmd, &p.output, "text", "json")
	return cmd
}

// request finds the subscription, and asks the service to pause or resume it.
func (p pauseArgs) request(ctx context.Context, client adminClient, action string) (pauseResult, error) {
	var status admin.Status
	if _, err := client.get(ctx, "api/v1/status", "", &status, func() bool { return status.State != "" }); err != nil {
		return pauseResult{}, err
	}
	at, err := p.choose(status)
	if err != nil {
		return pauseResult{}, &statusError{ExitUsage, err}
	}
	var answer struct {
		Paused *bool `json:"paused"`
	}
	target := map[string]string{"endpoint": at.Endpoint, "subscription": at.Name}
	err = client.post(ctx, "api/v1/subscriptions/"+action, target, &answer, func() bool { return answer.Paused != nil })
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no answer within %v, so only some replicas may have changed: check the journal with longshore status, and try again", p.timeout)
	}
	if err != nil {
		return pauseResult{}, err
	}
	return pauseResult{
		Endpoint: at.Endpoint, Subscription: at.Name, Paused: *answer.Paused, AllReplicas: len(status.Replicas) > 0,
		dropsOverflow: dropsOverflow(status, at),
	}, nil
}

// dropsOverflow reports whether a pause would make a subscription's source drop new messages.
func dropsOverflow(status admin.Status, at core.Destination) bool {
	for _, e := range status.Endpoints {
		for _, s := range e.Subscriptions {
			if e.Name == at.Endpoint && s.Name == at.Name {
				return s.DropsOverflow && !s.Spools
			}
		}
	}
	return false
}

// choose returns the one subscription that the arguments name. A name may itself contain an @.
func (p pauseArgs) choose(status admin.Status) (core.Destination, error) {
	var all, matches []core.Destination
	for _, e := range status.Endpoints {
		for _, s := range e.Subscriptions {
			at := core.Destination{Endpoint: e.Name, Name: s.Name}
			all = append(all, at)
			if (p.subscription == s.Name || p.subscription == at.String()) && (p.endpoint == "" || p.endpoint == e.Name) {
				matches = append(matches, at)
			}
		}
	}
	switch {
	case len(matches) == 1:
		return matches[0], nil
	case len(matches) > 1:
		return core.Destination{}, fmt.Errorf("several subscriptions are named %s: use %s", quoteArg(p.subscription), listSubscriptions(matches))
	case len(all) == 0:
		return core.Destination{}, errors.New("the service has no running subscription: see longshore status")
	case p.endpoint != "":
		return core.Destination{}, fmt.Errorf("there is no subscription %s on endpoint %q: use %s", quoteArg(p.subscription), p.endpoint, listSubscriptions(all))
	}
	return core.Destination{}, fmt.Errorf("there is no subscription %s: use %s", quoteArg(p.subscription), listSubscriptions(all))
}

func listSubscriptions(list []core.Destination) string {
	var names []string
	for _, at := range list {
		names = append(names, at.String())
	}
	slices.Sort(names)
	return escapeStatusText(strings.Join(names, " or "))
}

func (r pauseResult) text() string {
	name := escapeStatusText(core.Destination{Endpoint: r.Endpoint, Name: r.Subscription}.String())
	switch {
	case r.Paused && r.AllReplicas:
		return "Paused " + name + " on all replicas, until longshore resume.\n"
	case r.Paused:
		return "Paused " + name + ", until longshore resume or a restart.\n"
	case r.AllReplicas:
		return "Resumed " + name + " on all replicas.\n"
	}
	return "Resumed " + name + ".\n"
}
