// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"net/textproto"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// maxHeaderBytes is JetStream's limit on a message's encoded headers.
	maxHeaderBytes = 1<<16 - 1
	// serverPrefix is the prefix of the header names that the server interprets.
	serverPrefix = "Nats-"
)

// decodeHeaders converts NATS headers. It sorts them by name, because the client does not preserve
// their order.
func decodeHeaders(h nats.Header) core.Headers {
	if len(h) == 0 {
		return nil
	}
	headers := make(core.Headers, 0, len(h))
	for name, values := range h {
		for _, value := range values {
			headers = append(headers, core.Header{Name: name, Value: []byte(value)})
		}
	}
	slices.SortStableFunc(headers, func(a, b core.Header) int { return strings.Compare(a.Name, b.Name) })
	return headers
}

// encode converts an outgoing message to a NATS message. It returns a fault if NATS cannot represent it.
func encode(out *pluginapi.Outgoing, maxPayload int) (*nats.Msg, error) {
	m := &nats.Msg{Subject: out.Message.Name, Data: out.Message.Payload}
	if len(out.Message.Headers) == 0 && out.DedupID == "" {
		return m, nil
	}
	if err := setHeaders(m, out); err != nil {
		return nil, err
	}
	limit := min(maxHeaderBytes, maxPayload-len(m.Data))
	if out.Purpose == pluginapi.PurposeDeadLetter {
		// The headers that the host adds to a dead letter can push it over the size limit. Remove
		// them in this order until it fits, rather than fail to publish the dead letter.
		for _, name := range []string{
			core.StackHeader, core.ReasonHeader, core.FailedSpanHeader, core.ErrorHeader, core.TypeHeader, core.FirstFailureHeader, core.TimeHeader,
			core.EndpointHeader, core.SubscriptionHeader, core.AttemptsHeader, jetstream.MsgIDHeader, core.CountHeader,
		} {
			if headerBytes(m) > limit {
				delete(m.Header, name)
			}
		}
	}
	if size := headerBytes(m); size > maxHeaderBytes {
		return nil, fault(core.FaultTooLarge, "publish to %s: %d bytes of headers, the limit is %d; move data to the payload", m.Subject, size, maxHeaderBytes)
	}
	return m, nil
}

// setHeaders copies the outgoing message's headers to m.
//
// It moves headers that the server interprets into core.EncodedHeader. They usually come from a
// received message that is being forwarded or dead-lettered. If they were sent unchanged, the
// server could discard the message as a duplicate (Nats-Msg-Id), reject it (Nats-Expected-Stream),
// or purge a stream (Nats-Rollup).
func setHeaders(m *nats.Msg, out *pluginapi.Outgoing) error {
	m.Header = make(nats.Header, len(out.Message.Headers)+1)
	isCopy := out.Purpose == pluginapi.PurposeDeadLetter || out.Purpose == pluginapi.PurposeRetry
	var encoded core.Headers
	for _, h := range out.Message.Headers {
		value := string(h.Value)
		switch problem := checkHeader(h.Name, value, len(m.Data) == 0); {
		case problem != "" && !isCopy:
			return fault(core.FaultInvalid, "publish to %s: header %.80q %s", m.Subject, h.Name, problem)
		case problem != "" || strings.HasPrefix(h.Name, serverPrefix):
			encoded = append(encoded, h)
		default:
			m.Header.Add(h.Name, value)
		}
	}
	if len(encoded) > 0 {
		values := m.Header[core.EncodedHeader]
		if last := len(values) - 1; last >= 0 {
			if earlier, err := core.DecodeHeaders(values[last]); err == nil {
				values, encoded = values[:last], append(earlier, encoded...)
			}
		}
		m.Header[core.EncodedHeader] = append(values, encoded.Encode())
	}
	if out.DedupID != "" {
		if problem := checkHeader(jetstream.MsgIDHeader, out.DedupID, false); problem != "" {
			return fault(core.FaultInvalid, "publish to %s: the deduplication id %s", m.Subject, problem)
		}
		m.Header.Set(jetstream.MsgIDHeader, out.DedupID)
	}
	return nil
}

// checkHeader returns the reason why the client would reject, alter or misread a header. It returns
// "" if the header is safe to send.
func checkHeader(name, value string, emptyPayload bool) string {
	const separators = `"(),/:;<=>?@[\]{}`
	switch {
	case name == "" || strings.ContainsAny(name, separators) || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' }):
		return "has an invalid name; use printable ASCII without spaces or any of " + separators
	case strings.ContainsAny(value, "\r\n") || textproto.TrimString(value) != value:
		return "has a line break, or starts or ends with a space; encode the value"
	case name == "Status" && emptyPayload:
		return "makes NATS clients take an empty message for a server status; rename it, or add a payload"
	}
	return ""
}

func headerBytes(m *nats.Msg) int { return (&nats.Msg{Header: m.Header}).Size() }
