// SPDX-License-Identifier: Apache-2.0

// Command audit-log records actions durably and reads them with consumer groups.
//
//	audit-log record FILE < ACTIONS   append each action, and print it once it is on disk
//	audit-log read FILE GROUP         print the group's unread actions and exit
//
// To try it:
//
//	make build
//	export LONGSHORE_PLUGIN_DIR=$PWD/bin
//	go run ./examples/audit-log record /tmp/audit.ss < examples/audit-log/actions.txt
//	go run ./examples/audit-log read /tmp/audit.ss mail
//
// Each group keeps its retries and dead letters in its own journal, FILE.GROUP.db.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	file "github.com/longshore-go/longshore/plugins/file/settings"
	pipe "github.com/longshore-go/longshore/plugins/pipe/settings"
)

// Action is an audit log entry.
type Action struct {
	Who string `json:"who"`
	Did string `json:"did"`
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "record":
		h := host.New()
		record(h, args[1])
		return host.RunUntilSignal(context.Background(), h)
	case len(args) == 3 && args[0] == "read":
		path, group := args[1], args[2]
		j, err := journal.Open(path + "." + group + ".db")
		if err != nil {
			return err
		}
		defer func() { _ = j.Close() }()
		h := host.New(host.WithJournal(j))
		read(h, path, group, os.Stdout)
		return host.RunUntilSignal(context.Background(), h)
	default:
		return errors.New("usage: audit-log record FILE, or audit-log read FILE GROUP")
	}
}

// record appends actions to the log. A publish is confirmed once the
// entry is on disk. Concurrent entries share one fsync.
func record(h *host.Host, path string) {
	lines := h.Endpoint("lines", host.Plugin{Name: "pipe", Stdio: &host.Stdio{}}, pipe.Settings{Loopback: true})
	audit := h.Endpoint("audit", host.Plugin{Name: "file"}, file.Settings{Path: path})
	entries := host.To[Action](h, audit.To("actions"))
	host.Handle(lines.Subscription("actions"), func(ctx context.Context, m *host.Message[Action]) error {
		_, err := entries.Publish(ctx, m.Value)
		return err // retry: an action counts only once it is recorded
	}, host.Forward(lines.To("done")), host.MaxAttempts(3), host.DeadLetterTo(lines.To("refused")))
}

// read prints a group's unread actions. The group's position is stored next to the
// file. If a reader crashes before an ack, that action is redelivered.
func read(h *host.Host, path, group string, out io.Writer) {
	audit := h.Endpoint("audit", host.Plugin{Name: "file"}, file.Settings{Path: path, ExistingOnly: true})
	actions := audit.Subscription("actions", host.Options(file.Subscription{Group: group, Replay: true}))
	host.Handle(actions, func(_ context.Context, m *host.Message[Action]) error {
		_, err := fmt.Fprintf(out, "%s: %s %s\n", group, m.Value.Who, m.Value.Did)
		return err
	})
}
