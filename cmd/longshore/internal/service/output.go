// SPDX-License-Identifier: Apache-2.0

package service

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/webhook"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// maxOutputLines bounds the publishes that one message keeps in memory.
const maxOutputLines = 65_536

// handler passes a message to a command or a server, and writes the result to an output.
type handler func(ctx context.Context, m *host.Message[core.Message], to output) error

// output takes a handler's result. It is the [host.Message] itself, or a reply.
type output interface {
	ReplaceAll(payloads ...[]byte)
	ReplaceHeaders(headers ...core.Header)
}

// forwarding returns a host handler whose output is forwarded, if the subscription forwards.
// It returns nil if h is nil.
func (h handler) forwarding() host.Handler[core.Message] {
	if h == nil {
		return nil
	}
	return func(ctx context.Context, m *host.Message[core.Message]) error { return h(ctx, m, m) }
}

// reply calls h and returns its output, for [host.HandleReply].
func (h handler) reply(ctx context.Context, m *host.Message[core.Message]) (core.Message, error) {
	var r replyOutput
	err := h(ctx, m, &r)
	return core.Message(r), err
}

// replyOutput builds a reply. Without any output the reply is empty, because the requester still waits for one.
type replyOutput core.Message

// ReplaceAll gets at most one payload, since a service file cannot combine reply with split_lines.
func (r *replyOutput) ReplaceAll(payloads ...[]byte) { r.Payload = slices.Concat(payloads...) }

// ReplaceHeaders leaves out the headers that the handler removes, since a reply inherits none.
func (r *replyOutput) ReplaceHeaders(headers ...core.Header) {
	r.Headers = slices.DeleteFunc(headers, func(h core.Header) bool { return h.Value == nil })
}

// writeOutput decides which messages result from out, the output of handler h for the message in.
// The host then decides which of them are tombstones; see [host.Message.Replace].
func writeOutput(to output, h config.Handler, in, out core.Message) error {
	to.ReplaceHeaders(outputHeaders(in, out)...)
	if forwardsNothing(h, in, out) {
		to.ReplaceAll()
		return nil
	}
	payloads, err := outputPayloads(h, out.Payload)
	if err != nil {
		return err
	}
	if len(payloads) == 0 && in.IsNull() {
		// Without the tombstone, the destination would keep the deleted value.
		payloads = [][]byte{nil}
	}
	to.ReplaceAll(payloads...)
	return nil
}

// outputHeaders returns the handler's changes to the headers. Output that differs from a compressed input
// loses the content-encoding header, unless the handler sets it.
func outputHeaders(in, out core.Message) core.Headers {
	isCompressed := webhook.Compressions(in.Headers.Value(webhook.EncodingHeader)) != ""
	if !isCompressed || out.Headers.Has(webhook.EncodingHeader) || bytes.Equal(out.Payload, in.Payload) {
		return out.Headers
	}
	return append(out.Headers, core.Header{Name: webhook.EncodingHeader})
}

// forwardsNothing reports whether a handler chose to have no output, as opposed to empty output.
func forwardsNothing(h config.Handler, in, out core.Message) bool {
	if h.HTTP != nil || h.Exec.Persistent {
		return out.Payload == nil // status 204, or a reply without a payload
	}
	// A filter such as jq prints nothing to reject a message. Forwarding an empty one would erase a
	// retained MQTT value. If the input was empty too, the command may just have passed it on.
	return len(out.Payload) == 0 && len(out.Headers) == 0 && len(in.Payload) > 0
}

// outputPayloads converts a handler's output to payloads. An empty response body yields none, and so
// do empty lines under split_lines.
func outputPayloads(h config.Handler, out []byte) ([][]byte, error) {
	switch {
	case h.HTTP != nil && len(out) == 0:
		return nil, nil
	case h.Exec != nil && h.Exec.SplitLines:
		return splitLines(out)
	case h.Exec != nil && h.Exec.TrimNewline:
		out = trimNewline(out)
	}
	return [][]byte{out}, nil
}

func splitLines(out []byte) ([][]byte, error) {
	var lines [][]byte
	for line := range bytes.Lines(out) {
		line = trimNewline(line)
		if len(line) > 0 {
			lines = append(lines, line)
		}
		if len(lines) > maxOutputLines {
			return nil, fmt.Errorf("command output exceeds the split_lines limit of %d lines", maxOutputLines)
		}
	}
	return lines, nil
}

func trimNewline(b []byte) []byte {
	if line, ok := bytes.CutSuffix(b, []byte("\n")); ok {
		return bytes.TrimSuffix(line, []byte("\r"))
	}
	return b
}
