// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// checkPrefixes validates the settings that change the subject prefixes of the JetStream API and the inboxes.
func checkPrefixes(s *settings.Settings) error {
	switch {
	case s.Domain != "" && s.APIPrefix != "":
		return invalid("api_prefix", "conflicts with domain", "set only one of them")
	case s.Domain != "" && (!isPrefix(s.Domain) || strings.Contains(s.Domain, ".")):
		return invalid("domain", "is not a valid domain", "use the name from the server's jetstream block, such as hub")
	case s.APIPrefix != "" && !isPrefix(s.APIPrefix):
		return invalid("api_prefix", "is not a subject without wildcards", "write a prefix such as JS.shop.API")
	case s.InboxPrefix != "" && !isPrefix(s.InboxPrefix):
		return invalid("inbox_prefix", "is not a subject without wildcards", "write a prefix such as _INBOX_shipping")
	}
	return nil
}

// isPrefix reports whether subjects can start with prefix, whose final dot is optional.
func isPrefix(prefix string) bool {
	return len(prefix) <= maxName && checkSubject(strings.TrimSuffix(prefix, ".")) == nil && !strings.ContainsAny(prefix, "*>")
}

// apiPrefix returns the start of the JetStream API's subjects, with its final dot.
func apiPrefix(s *settings.Settings) string {
	if s.Domain != "" {
		return "$JS." + s.Domain + ".API."
	}
	return withFinalDot(cmp.Or(s.APIPrefix, jetstream.DefaultAPIPrefix))
}

// inboxPrefix returns the start of the subjects on which the server answers, with its final dot.
func inboxPrefix(s *settings.Settings) string {
	return withFinalDot(cmp.Or(s.InboxPrefix, nats.InboxPrefix))
}

func withFinalDot(prefix string) string { return strings.TrimSuffix(prefix, ".") + "." }

// isReserved reports whether a stream for the first token of subject would capture API requests
// or their answers.
func isReserved(s *settings.Settings, subject string) bool {
	switch first := firstToken(subject); first {
	case "*", ">", "_INBOX", firstToken(apiPrefix(s)), firstToken(inboxPrefix(s)):
		return true
	default:
		return first[0] == '$'
	}
}

// newJetStream returns a client for the JetStream API that the settings select.
func newJetStream(conn *nats.Conn, s *settings.Settings, options ...jetstream.JetStreamOpt) (jetstream.JetStream, error) {
	switch {
	case s.Domain != "":
		return jetstream.NewWithDomain(conn, s.Domain, options...)
	case s.APIPrefix != "":
		return jetstream.NewWithAPIPrefix(conn, s.APIPrefix, options...)
	}
	return jetstream.New(conn, options...)
}

// classifyRequest is like classify, but for an API request. If the request got no response, the fault
// names the domain or prefix. That fault is transient, because a mistyped prefix looks the same as an outage.
func (s *session) classifyRequest(operation string, err error) error {
	if !errors.Is(err, nats.ErrNoResponders) && !errors.Is(err, context.DeadlineExceeded) {
		return classify(operation, err)
	}
	switch {
	case s.settings.Domain != "":
		return transient(core.FaultUnavailable, "%s: no server answered for the JetStream domain %q; check domain, and that its servers are up and connected",
			operation, s.settings.Domain)
	case s.settings.APIPrefix != "":
		return transient(core.FaultUnavailable, "%s: no server answered at the API prefix %q; check api_prefix, the account's imports, and that the servers are up",
			operation, s.settings.APIPrefix)
	}
	return classify(operation, err)
}
