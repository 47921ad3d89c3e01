// SPDX-License-Identifier: Apache-2.0

package reportfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/longshore-go/longshore/internal/plugin/conform"
)

// maxJSONSize limits the input of Read. Real reports are far smaller.
const maxJSONSize = 16 << 20

// JSON returns the report as indented JSON with a final newline. The output is
// deterministic.
func (r *Report) JSON() ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(r); err != nil {
		return nil, fmt.Errorf("write report: %w", err)
	}
	return b.Bytes(), nil
}

// Read parses a JSON report. It checks that every status is known, that case ids are
// unique, and that the totals match the cases.
func Read(r io.Reader) (*Report, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxJSONSize+1))
	if err != nil {
		return nil, fmt.Errorf("read report: %w", err)
	}
	if len(text) > maxJSONSize {
		return nil, fmt.Errorf("read report: larger than %d bytes; is it a conformance report?", maxJSONSize)
	}
	report := &Report{}
	if err := json.Unmarshal(text, report); err != nil {
		return nil, fmt.Errorf("read report: %w; is it a JSON conformance report?", err)
	}
	if err := report.validate(); err != nil {
		return nil, fmt.Errorf("read report: %w", err)
	}
	return report, nil
}

func (r *Report) validate() error {
	switch {
	case r.Format == 0:
		return errors.New("format is missing; is it a JSON conformance report?")
	case r.Format != Format:
		return fmt.Errorf("format is %d, want %d; use the longshore version that wrote it", r.Format, Format)
	case r.Plugin.Name == "":
		return errors.New("plugin.name is missing")
	}
	seen := make(map[string]bool, len(r.Cases))
	var got Run
	for i := range r.Cases {
		tc := &r.Cases[i]
		if tc.ID == "" || seen[tc.ID] {
			return fmt.Errorf("cases[%d].id: %q is a duplicate or empty", i, tc.ID)
		}
		seen[tc.ID] = true
		switch tc.Status {
		case conform.Passed:
			got.Passed++
		case conform.Failed:
			got.Failed++
		case conform.NotApplicable:
			got.NotApplicable++
		case conform.NotRun:
			got.NotRun++
		default:
			return fmt.Errorf("cases[%d].status: %q is not a status", i, tc.Status)
		}
	}
	totals := r.Run
	if got.Passed != totals.Passed || got.Failed != totals.Failed || got.NotApplicable != totals.NotApplicable || got.NotRun != totals.NotRun {
		return fmt.Errorf("run totals are %s, but the cases add up to %s", totals, got)
	}
	return nil
}

// String returns the counts in one line.
func (r Run) String() string {
	return fmt.Sprintf("%d passed, %d failed, %d not applicable, %d not proved", r.Passed, r.Failed, r.NotApplicable, r.NotRun)
}
