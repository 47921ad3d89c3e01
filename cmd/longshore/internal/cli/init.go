// SPDX-License-Identifier: Apache-2.0

package cli

import (
	_ "embed" // for the service file
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/internal/text/term"
)

//go:embed init.yaml
var initialService string

// initialJournal is the journal's path as it appears in init.yaml.
const initialJournal = `"service.yaml.db"`

const initNextSteps = `Created %[1]s. Check it and start it:

  longshore doctor %[1]s
  longshore run %[1]s

Then, in another terminal in this directory:

  ` + publishExample + `
  longshore sub %[1]s out shipped --option start=beginning
`

func (a *App) initCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "init [FILE]",
		Short: "Create a service file",
		Long: `Create a working service file with retries, a journal and dead letters. It needs
the file transport and no broker. FILE defaults to service.yaml and must not exist.
The journal is named after FILE, as in service.yaml.db.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			path := "service.yaml"
			if len(args) > 0 {
				path = args[0]
			}
			f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
			if errors.Is(err, fs.ErrExist) {
				return fmt.Errorf("create service file: %w; choose another name, as in longshore init orders.yaml", err)
			}
			if err != nil {
				return fmt.Errorf("create service file: %w; use an existing, writable directory", err)
			}
			_, err = f.WriteString(strings.Replace(forThisSystem(initialService), initialJournal, config.SuggestedJournal(path), 1))
			if err = errors.Join(err, f.Close()); err != nil {
				return errors.Join(err, os.Remove(path))
			}
			_, err = fmt.Fprintf(a.Out, initNextSteps, term.ShellQuote(path))
			return err
		},
	}
}
