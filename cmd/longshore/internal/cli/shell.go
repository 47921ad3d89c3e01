// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/shell"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/text/term"
)

const targetHelp = `NAME is a topic, key or queue. Without a service file, use --transport and --set
instead of SERVICE_FILE and ENDPOINT. Values of --set and --option are JSON or
plain strings, and may contain ${env:NAME}. Name a nested setting with a dot, as
in oauth2.scope. To list the available settings and options, run longshore
plugin describe TRANSPORT.

You can use this command while the service is running. It does not touch the
service's MQTT session, consumer groups, Pulsar subscription or journal. If the
service binds a ZeroMQ address, this command connects to it. It cannot reach the
service's pipes, or publish to a stream file that the service is writing.`

func (a *App) pubCommand() *cobra.Command {
	var f shellFlags
	cmd := &cobra.Command{
		Use:   "pub SERVICE_FILE ENDPOINT NAME [PAYLOAD]",
		Short: "Publish a message, or one for each line",
		Long: `Publish PAYLOAD, --file or all of standard input, and wait for confirmation.
Subscribers get --key as the header partition-key, so a destination without headers
refuses it.

With --lines, each line of --file or standard input is a message. The text must be
UTF-8, or UTF-16 with a byte order mark. Blank lines are skipped. Messages are sent
in order, several at a time. After a failure no more are sent, but those in flight
may still be published, and the command reports how many.

` + targetHelp,
		Example: `  longshore pub service.yaml in orders '{"id":1}' --key customer-17 -H tenant:north
  longshore pub service.yaml in orders --lines --file orders.jsonl
  longshore pub -t mqtt -s url=mqtt://localhost --option retain=true status up`,
		Args: f.checkArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return a.publish(cmd, &f, args) },
	}
	f.addTargetFlags(cmd, "publish", "connecting and for each publish")
	f.addMessageFlags(cmd)
	cmd.Flags().BoolVar(&f.lines, "lines", false, "publish each line of the input as a message")
	cmd.Flags().Func("key", "the message's `KEY`, which chooses its partition and orders it, as host.WithKey does", setKey(&f.key))
	outputFlag(cmd, &f.output, "text", "json")
	return cmd
}

func (a *App) publish(cmd *cobra.Command, f *shellFlags, args []string) error {
	client, err := a.shellClient(cmd, f, args, shell.Send)
	if err != nil {
		return err
	}
	m, err := a.shellMessage(cmd, f, args)
	if err != nil {
		return err
	}
	payloads := shell.Repeat(m.Payload, f.count)
	if f.lines {
		in, err := a.openInput(f.file, "Type one message on each line, then press "+endOfInput+".\n")
		if err != nil {
			return err
		}
		defer func() { _ = in.Close() }() // a close error cannot affect data already read
		lines := shell.NewLines(in)
		defer lines.Close()
		payloads = lines.Next
	}
	return sendUntilSignal(cmd, client, func(ctx context.Context) error {
		sent, err := client.Publish(ctx, payloads, m.Headers, f.key)
		if sent.Published == 0 && err != nil {
			return err
		}
		return errors.Join(err, a.printSent(sent, f.output))
	})
}

// setKey returns a flag setter that refuses an empty key, so that an unset shell variable does not cause a
// publish without ordering.
func setKey(into *string) func(string) error {
	return func(key string) error {
		if key == "" || *into != "" {
			return errors.New("give one key, or omit the flag")
		}
		*into = key
		return nil
	}
}

func (a *App) printSent(sent shell.Sent, output string) error {
	if output == "json" {
		return term.WriteJSON(a.Out, sent)
	}
	text := "Published 1 message"
	if sent.Published != 1 {
		text = fmt.Sprintf("Published %d messages", sent.Published)
	}
	if sent.Unrouted > 0 {
		text += fmt.Sprintf("; %d had no subscriber", sent.Unrouted)
	}
	if sent.Failed > 0 {
		text += fmt.Sprintf("; %d failed", sent.Failed)
	}
	_, err := fmt.Fprintln(a.Out, text+".")
	return err
}

func (a *App) requestCommand() *cobra.Command {
	var f shellFlags
	cmd := &cobra.Command{
		Use:   "request SERVICE_FILE ENDPOINT NAME [PAYLOAD]",
		Short: "Send a request and print the reply",
		Long: `Send PAYLOAD, --file or all of standard input as a request, and print the reply.
The transport must support requests, as MQTT and ZeroMQ's rpc pattern do.

` + targetHelp,
		Example: `  longshore request -t zmq -s pattern=rpc -s connect=tcp://localhost:5555 price '{"id":1}'`,
		Args:    f.checkArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := a.shellClient(cmd, &f, args, shell.Request)
			if err != nil {
				return err
			}
			m, err := a.shellMessage(cmd, &f, args)
			if err != nil {
				return err
			}
			return sendUntilSignal(cmd, client, func(ctx context.Context) error {
				return client.Request(ctx, m, f.count, a.shellPrinter(&f).Print)
			})
		},
	}
	f.addTargetFlags(cmd, "publish", "connecting and for each reply")
	f.addMessageFlags(cmd)
	f.addOutputFlags(cmd)
	return cmd
}

// sendUntilSignal calls send with a context that a signal cancels, and rewords its error.
func sendUntilSignal(cmd *cobra.Command, client *shell.Client, send func(context.Context) error) error {
	ctx, caught, release := catchSignals(cmd.Context(), slog.New(slog.DiscardHandler))
	defer release()
	err := send(ctx)
	if ctx.Err() != nil {
		return &interruptedError{caught.lastSignal}
	}
	return client.Explain(err)
}

func (a *App) subCommand() *cobra.Command {
	var (
		f       shellFlags
		consume bool
	)
	cmd := &cobra.Command{
		Use:   "sub SERVICE_FILE ENDPOINT NAME",
		Short: "Print messages as they arrive",
		Long: `Print new messages, one per line, until interrupted or --count is reached.
Control characters are escaped, except with --output raw to a file or a pipe.

"Subscribed" on standard error means that the command is ready. It does not use
the service's subscription options. JSON lines have name, headers and payload.

With a group or --consume, it takes one message at a time. It reads ahead, which is
much faster, only if the output is a regular file, there is no --count, and the
source returns unprinted messages to the group at once, without a delivery limit.

` + targetHelp,
		Example: `  longshore sub service.yaml out shipped --option replay=true
  longshore sub -t mqtt -s url=mqtt://localhost 'sensors/#' --count 10 -o json`,
		Args: f.checkArgs(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			mode := shell.Watch
			if consume {
				mode = shell.Consume
			}
			client, err := a.shellClient(cmd, &f, args, mode)
			if err != nil {
				return err
			}
			ctx, _, release := catchSignals(cmd.Context(), slog.New(slog.DiscardHandler))
			defer release()
			err = client.Subscribe(ctx, shell.Reader{
				Count:     f.count,
				ToFile:    isRegularFile(a.Out),
				Ready:     func() { _, _ = fmt.Fprintf(a.Err, "Subscribed to %q.\n", args[len(args)-1]) },
				OnMessage: a.shellPrinter(&f).Print,
			})
			if ctx.Err() != nil || syserr.Is(err, syscall.EPIPE) { // Ctrl-C and a closed pipe, as with "| head", are not errors
				return nil
			}
			return client.Explain(err)
		},
	}
	f.addTargetFlags(cmd, "subscription", "connecting")
	f.addOutputFlags(cmd)
	cmd.Flags().IntVarP(&f.count, "count", "n", 0, "exit after this many messages")
	cmd.Flags().BoolVar(&consume, "consume", false, "subscribe even if that may take messages from other consumers")
	return cmd
}

func isRegularFile(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular()
}
