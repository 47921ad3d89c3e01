// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/framed"
)

// editFlags are the changes that dlq edit makes.
type editFlags struct {
	payload, file string
	set, remove   []string
	raw           bool
}

func (a *App) dlqEditCommand() *cobra.Command {
	var (
		e          editFlags
		output, id string
		replay     bool
	)
	cmd := &cobra.Command{
		Use:   "edit [JOURNAL] ID",
		Short: "Change the payload or headers of a dead letter",
		Long: `Change the payload or headers of a dead letter. The message as it first failed is
kept, and dlq show prints it. A letter in a running replay cannot be edited.

If the payload is JSON in a schema registry's frame, give only the new JSON. The
frame is kept, unless the new payload has its own or you add --raw.`,
		Example: `  longshore dlq edit 17 --payload '{"id":1}' --set-header tenant:north --replay`,
		Args: cobra.MatchAll(fileAndID(&id), func(cmd *cobra.Command, _ []string) error {
			switch changed := cmd.Flags().Changed; {
			case changed("payload") && changed("payload-file"):
				return errors.New("--payload and --payload-file cannot be combined: use one")
			case !changed("payload") && e.file == "" && len(e.set)+len(e.remove) == 0:
				return errors.New("nothing to change: add --payload, --payload-file, --set-header or --remove-header")
			}
			return nil
		}),
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			l, err := s.DeadLetter(cmd.Context(), id)
			if err != nil {
				return err
			}
			if err := a.applyEdit(cmd, e, &l.Message); err != nil {
				return err
			}
			if err := s.Editor.EditDeadLetter(cmd.Context(), id, l.Message.Headers, l.Message.Payload); err != nil {
				return usageIfInvalid(err)
			}
			schema := l.Message.Headers.Value(core.SchemaHeader)
			if l, err = s.DeadLetter(cmd.Context(), id); err != nil {
				return err
			}
			if schema != "" && !l.Message.Headers.Has(core.SchemaHeader) {
				a.note(fmt.Sprintf("Removed the header %s, which described the old payload. If the new one has the same schema, edit again with --set-header %q.\n",
					core.SchemaHeader, core.SchemaHeader+":"+schema))
			}
			done := "Edited dead letter " + id + ".\n"
			if replay {
				a.note(done)
				r := replayArgs{dlqChangeArgs: dlqChangeArgs{output: output}}
				r.filter.IDs = []string{id}
				return a.replay(cmd, s, r)
			}
			return a.print(output, retries.NewLetter(l), done)
		}),
	}
	cmd.Flags().StringVar(&e.payload, "payload", "", "replace the payload with `TEXT`")
	cmd.Flags().StringVar(&e.file, "payload-file", "", "read the payload from `FILE`, or from standard input if it is -")
	cmd.Flags().BoolVar(&e.raw, "raw", false, "store the new payload as it is, without the old one's schema registry frame")
	cmd.Flags().StringArrayVar(&e.set, "set-header", nil, "add or replace a header, as `key:value` (repeatable)")
	cmd.Flags().StringArrayVar(&e.remove, "remove-header", nil, "remove the header `NAME` (repeatable)")
	cmd.Flags().BoolVar(&replay, "replay", false, "then replay it, as dlq replay does")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) applyEdit(cmd *cobra.Command, e editFlags, m *core.Message) error {
	set, err := parseHeaders(cmd, e.set)
	if err != nil {
		return err
	}
	for _, name := range e.remove {
		if !m.Headers.Has(name) {
			return &usageError{cmd.CommandPath(), fmt.Errorf("the dead letter has no header %q: use a name from dlq show", name)}
		}
	}
	for _, h := range set {
		e.remove = append(e.remove, h.Name)
	}
	m.Headers = slices.Concat(m.Headers.Without(e.remove...), set)
	old := m.Payload
	if cmd.Flags().Changed("payload") {
		m.Payload = []byte(e.payload)
	} else if e.file != "" {
		// No input usually means that an earlier command in a pipeline failed.
		if m.Payload, err = a.readPayload(cmd, e.file); err == nil && len(m.Payload) == 0 {
			err = &usageError{cmd.CommandPath(), errors.New(`--payload-file is empty: for an empty payload, use --payload ""`)}
		}
	}
	if err == nil && !e.raw {
		m.Payload, err = a.keepFrame(cmd, old, m.Payload)
	}
	return err
}

// keepFrame prepends the schema registry frame of old to payload, if old is framed JSON.
func (a *App) keepFrame(cmd *cobra.Command, old, payload []byte) ([]byte, error) {
	p, wasFramed := framed.Parse(old)
	switch {
	case !wasFramed, len(payload) == 0, payload[0] == 0: // a frame starts with a zero, and JSON never does
		return payload, nil
	case !p.HoldsJSON():
		a.note(fmt.Sprintf("The new payload lacks the frame of schema %d. For Avro or protobuf, include the frame in --payload-file.\n", p.SchemaID))
		return payload, nil
	}
	// Windows tools add a byte order mark, and PowerShell converts to UTF-16.
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), payload)
	if err != nil || !utf8.Valid(text) || slices.Contains(text, 0) {
		return nil, &usageError{cmd.CommandPath(), errors.New("the new JSON is not UTF-8: save it as UTF-8, or add --raw to store it without a frame")}
	}
	a.note(fmt.Sprintf("Keeping the frame of schema %d. To remove it, add --raw.\n", p.SchemaID))
	return slices.Concat(old[:framed.Size], text), nil
}
