// SPDX-License-Identifier: Apache-2.0

package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/redact"
	"github.com/longshore-go/longshore/plugins/internal/certdate"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

const fixUnreachable = "check that the broker is reachable, and that the URL's scheme matches its port"

// brokerErrors classifies errors by their protocol names. The library returns them only as text.
var brokerErrors = []struct {
	name      string
	code      core.FaultCode
	transient bool
	fix       string
}{
	{"AuthenticationError", core.FaultDenied, false, "use credentials that the broker accepts"},
	{"AuthorizationError", core.FaultDenied, false, "grant this client's role permission on the topic"},
	{"ConsumerBusy", core.FaultConflict, true, "stop the other exclusive consumer, use the same type on all consumers, or raise the broker's consumer limit"},
	{"ProducerBusy", core.FaultConflict, true, "give each process its own producer_name"},
	{"ProducerFenced", core.FaultConflict, false, "stop the topic's exclusive producer"},
	{"ProducerBlockedQuotaExceeded", core.FaultExhausted, true, "let consumers catch up, or raise the backlog quota"},
	{"TooManyRequests", core.FaultExhausted, true, "try again later"},
	{"UnsupportedVersionError", core.FaultUnsupported, false, "upgrade the broker"},
	{"TopicNotFound", core.FaultNotFound, false, "create the tenant, namespace and topic"},
	{"SubscriptionNotFound", core.FaultNotFound, false, "create the subscription, or enable allowAutoSubscriptionCreation on the broker"},
	{"TopicTerminated", core.FaultConflict, false, "use a topic that is not terminated"},
	{"InvalidTopicName", core.FaultInvalid, false, "correct the topic name"},
	{"IncompatibleSchema", core.FaultUnsupported, false, "set the publish option schema to one that is compatible with the topic's"},
	{"InvalidSchemaData", core.FaultInvalid, false, "correct the schema definition"},
	{"NotAllowedError", core.FaultUnsupported, false, "check the topic and namespace policies"},
	{"exceeds MaxMessageSize", core.FaultTooLarge, false, "send a smaller message, or enable chunking"},
	{"request timed out", core.FaultTimeout, true, "check the broker, or raise operation_timeout"},
}

// Explain converts a library error into a fault, whose message starts with the given operation name.
// Unknown errors count as temporary.
func Explain(doing string, err error) *core.Fault {
	f := fault.Wrap(doing, err)
	if _, ok := errors.AsType[*core.Fault](err); ok {
		return f
	}
	text := err.Error()
	f.Message, f.Transient = doing+": "+oneLine(text), f.Code != core.FaultCanceled
	first := len(text) // use the earliest match, because a topic name later in the text may resemble an error name
	for _, e := range brokerErrors {
		if i := strings.Index(text, e.name); i >= 0 && i < first {
			first, f.Code, f.Transient, f.Diagnostics = i, e.code, e.transient, []core.Diagnostic{{Fix: e.fix}}
		}
	}
	return f
}

// connectFault explains a failed connection attempt.
func connectFault(err error, s *settings.Settings) *core.Fault {
	if f, ok := errors.AsType[*core.Fault](err); ok {
		if len(f.Diagnostics) == 0 || f.Diagnostics[0].Message == "" {
			return f
		}
		d := f.Diagnostics[0] // copy the diagnostic into the message, because health reports show only the message
		return settingFault(f.Code, "load "+d.Path+": "+d.Message, d.Path, d.Fix)
	}
	text := oneLine(hideSecrets(err.Error(), s.Token.Reveal(), s.Password.Reveal()))
	switch {
	case errors.As(err, new(x509.HostnameError)):
		return settingFault(core.FaultDenied, text, "url", "use a host name from the broker's certificate, or set tls_verify_hostname: false")
	case certdate.Invalid(err):
		f := settingFault(core.FaultDenied, text, "url", certdate.Fix)
		f.Transient = true
		return f
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return settingFault(core.FaultDenied, text, "tls_ca", "trust the authority that signed the broker's certificate")
	case errors.As(err, new(tls.RecordHeaderError)):
		return settingFault(core.FaultUnsupported, text, "url", "use the broker's TLS port, or pulsar://")
	case strings.Contains(text, "remote error: tls:"):
		return settingFault(core.FaultDenied, text, "tls_cert", "use a client certificate that the broker accepts")
	case hasPrefix(text, "received too big frame ", "received invalid command size", "unable to read frame: "):
		return settingFault(core.FaultUnsupported, "the server is not a Pulsar broker: "+text, "url", "use the binary protocol's port: usually 6650, or 6651 with pulsar+ssl://")
	case strings.HasPrefix(text, "Failed to establish") && strings.Contains(strings.ToLower(text), "authenticat"):
		fix := "use credentials that the broker accepts and that have not expired" + redact.PasswordHint(s.Password.Reveal())
		return settingFault(core.FaultDenied, text, credentialSetting(s), fix)
	}
	f := settingFault(core.FaultUnavailable, text, "url", fixUnreachable)
	f.Transient = true
	return f
}

// Temporary returns a copy of f that marks an outage. The host then waits for the outage to end, and
// a failed publish does not use up one of the message's attempts.
func Temporary(f *core.Fault) *core.Fault {
	c := *f
	c.Code, c.Transient = core.FaultUnavailable, true
	return &c
}

func settingFault(code core.FaultCode, text, setting, fix string) *core.Fault {
	return &core.Fault{Code: code, Message: text, Diagnostics: []core.Diagnostic{{Path: setting, Fix: fix}}}
}

// hideSecrets removes secrets that a server has echoed.
func hideSecrets(text string, secrets ...string) string {
	for _, s := range secrets {
		if s != "" {
			mask := core.NewSecret(s).String()
			text = strings.NewReplacer(s, mask, url.QueryEscape(s), mask).Replace(text)
		}
	}
	return text
}

// oneLine turns text from a server into a short, printable line.
func oneLine(s string) string {
	words := strings.FieldsFunc(strings.ToValidUTF8(s, "?"), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return fmt.Sprintf("%.400s", strings.Join(words, " "))
}
