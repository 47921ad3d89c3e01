// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/plugin/conform/reportfile"
	"github.com/longshore-go/longshore/internal/text/term"
)

type progressPrinter struct {
	to    io.Writer // where progress is printed; nil disables output
	style term.Style
	width int   // width of the case ID column
	err   error // the first write error, which stops further output
}

// maxShownFaults limits the faults printed for one case. Reports include all of them.
const maxShownFaults = 5

// stderrProgress returns the printer to use when the report goes to standard output. It
// prints to standard error, but only if that is a terminal.
func (a *App) stderrProgress() *progressPrinter {
	f, ok := a.Err.(*os.File)
	if !ok || !term.IsTerminal(f) {
		return &progressPrinter{}
	}
	return &progressPrinter{to: f, style: term.StyleFor(f, a.Lookup), width: caseIDWidth()}
}

func caseIDWidth() int {
	n := 0
	for _, c := range conform.Cases() {
		n = max(n, len(c.ID))
	}
	return n
}

func (p *progressPrinter) printResult(r *conform.Result) error {
	if p.to == nil || p.err != nil {
		return p.err
	}
	label, color, detail := "-", p.style.Faint, r.Status.Label()+": "+reportfile.OneLine(r.Reason)
	switch r.Status {
	case conform.Passed:
		label, color, detail = "ok", p.style.Green, formatElapsed(r.Time)
	case conform.Failed:
		label, color, detail = "FAIL", p.style.Red, formatElapsed(r.Time)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s%*s%-*s  %s\n", color(label), len("FAIL  ")-len(label), "", p.width, r.Case, detail)
	if r.Risk != "" {
		fmt.Fprintf(&b, "      risk: %s\n", r.Risk)
	}
	for i, f := range r.Faults {
		if i == maxShownFaults && len(r.Faults) > maxShownFaults+1 {
			fmt.Fprintf(&b, "      and %d more\n", len(r.Faults)-i)
			break
		}
		fmt.Fprintf(&b, "      %s\n", reportfile.OneLine(f))
	}
	for _, n := range r.Notes {
		fmt.Fprintf(&b, "      %s\n", p.style.Faint("note: "+reportfile.OneLine(n)))
	}
	for _, l := range r.Log {
		fmt.Fprintf(&b, "      %s\n", p.style.Faint("log: "+reportfile.OneLine(l)))
	}
	_, p.err = io.WriteString(p.to, b.String())
	return p.err
}

// listedCase is a case as --list shows it.
type listedCase struct {
	ID      string `json:"id"`
	Claim   string `json:"claim"`
	Section string `json:"section,omitempty"` // heading in docs/internals/protocol.md
}

// listCases prints the cases for which only returns true, or all cases if only is nil.
func (a *App) listCases(only func(id string) bool, output string) error {
	all, width := []listedCase{}, caseIDWidth()
	var text strings.Builder
	for _, c := range conform.Cases() {
		if only == nil || only(c.ID) {
			all = append(all, listedCase{ID: c.ID, Claim: c.Claim, Section: c.Section})
			fmt.Fprintf(&text, "%-*s  %s\n", width, c.ID, c.Claim)
		}
	}
	switch output {
	case "json":
		return term.WriteJSON(a.Out, all)
	case "markdown":
		return &usageError{"longshore conform", errors.New("--list supports only --output text or json")}
	}
	if _, err := io.WriteString(a.Out, text.String()); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

// formatElapsed rounds a duration for display, as in "12 ms" or "1.5 s".
func formatElapsed(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", max(d.Milliseconds(), 1))
	case d < 100*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return d.Round(time.Second).String()
}
