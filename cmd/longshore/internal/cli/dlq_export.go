// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func (a *App) dlqExportCommand() *cobra.Command {
	var sel letterSelection
	cmd := &cobra.Command{
		Use:   "export [JOURNAL] [ID...]",
		Short: "Print dead letters in full, one JSON object on each line",
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			if err := sel.checkExists(cmd.Context(), s); err != nil {
				return err
			}
			for l, err := range s.Letters(cmd.Context(), sel.filter) {
				if err == nil {
					err = letterfile.Write(a.Out, l)
				}
				if err != nil {
					return fmt.Errorf("export dead letters: %w", err)
				}
			}
			return nil
		}),
	}
	sel.requireArgs(cmd, "")
	outputFlag(cmd, new(string), "json")
	return cmd
}

func (a *App) dlqImportCommand() *cobra.Command {
	var output, path string
	cmd := &cobra.Command{
		Use:   "import [JOURNAL] FILE",
		Short: "Add the dead letters of an export",
		Long: `Add the dead letters in FILE, the output of dlq export. Use - for standard input.
They get new IDs. Letters that are already stored are skipped, so it is safe to
repeat an import. If a line is invalid, nothing is added.

To change a payload or header in the file, edit its "text" and remove its "base64".

The file can be indented, as by jq, or in UTF-16. It is first copied to $TMPDIR
and checked there. Retention and the age in metrics count from the import.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 || stored.IsMistakenPath(args[1]) {
				return errors.New("expected JOURNAL and then FILE, or - for standard input")
			}
			path = args[1]
			return nil
		},
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) (err error) {
			in := a.In
			if path != "-" {
				if in, err = os.Open(path); err != nil {
					return fmt.Errorf("read export: %w", err)
				}
				defer func() { _ = in.Close() }() // a close error cannot affect data already read
			}
			added, skipped, err := letterfile.Import(cmd.Context(), in, s.Editor)
			if err != nil {
				err = usageIfInvalid(fmt.Errorf("import %s: %w", path, err))
				if added == 0 {
					return err
				}
			}
			text := "Imported " + retries.DeadLetters.Count(added) + ".\n"
			if skipped > 0 {
				text += fmt.Sprintf("Skipped %d already stored. To change a stored letter, use longshore dlq edit.\n", skipped)
			}
			return errors.Join(err, a.print(output, map[string]int{"added": added, "skipped": skipped}, text))
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}
