// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/text/term"
)

// Printer writes messages. It escapes control characters, except in raw output to a
// file or a pipe.
type Printer struct {
	To       io.Writer
	Terminal bool   // To is a terminal
	Format   string // text, json or raw
	Headers  bool   // include headers in the text format
}

// Print writes one message with a single write.
func (p Printer) Print(m core.Message) error {
	var out bytes.Buffer
	switch {
	case p.Format == "json":
		if err := jsonLine(&out, m); err != nil {
			return err
		}
	case p.Format == "raw" && p.Terminal:
		out.WriteString(escape(m.Payload))
	case p.Format == "raw":
		out.Write(m.Payload)
	default:
		fmt.Fprintf(&out, "[%s] %s", escape(m.Name), escape(m.Payload))
		if p.Headers {
			for _, h := range m.Headers {
				fmt.Fprintf(&out, "\n  %s: %s", escape(h.Name), escape(h.Value))
			}
		}
	}
	out.WriteByte('\n')
	if _, err := out.WriteTo(p.To); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

func escape[T string | []byte](text T) string { return term.Escape(string(text), len(text)) }

func jsonLine(out *bytes.Buffer, m core.Message) error {
	line, err := json.Marshal(letterfile.NewMessage(m))
	if err == nil {
		_, err = term.EscapeJSON(out).Write(line)
	}
	return err
}
