// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/certdate"
)

// remedies gives the fault code and suggested fix for each permanent broker error.
var remedies = []struct {
	err  error
	code core.FaultCode
	fix  string
}{
	{kerr.SaslAuthenticationFailed, core.FaultDenied, "check username, password and sasl, or the token or IAM role"},
	{kerr.UnsupportedSaslMechanism, core.FaultDenied, "set sasl to a mechanism that the broker enables"},
	{kerr.IllegalSaslState, core.FaultDenied, "use the broker's SASL port, or remove the login"},
	{kerr.TopicAuthorizationFailed, core.FaultDenied, "grant this user Read on the topic to subscribe, Write to publish, and Create for auto_create"},
	{kerr.GroupAuthorizationFailed, core.FaultDenied, "grant this user Read on the group"},
	{kerr.ClusterAuthorizationFailed, core.FaultDenied, "grant this user Write on the topic, and IdempotentWrite on a cluster before Kafka 2.8"},
	{kerr.UnknownTopicOrPartition, core.FaultNotFound, "create the topic, or set auto_create: true"},
	{kerr.InvalidTopicException, core.FaultInvalid, "use another topic name"},
	{kerr.PolicyViolation, core.FaultDenied, "create the topic yourself"},
	{kerr.InvalidSessionTimeout, core.FaultInvalid, "set session_timeout between the broker's group.min.session.timeout.ms and group.max.session.timeout.ms"},
	{kerr.InconsistentGroupProtocol, core.FaultConflict, "use another group, or give its other members the cooperative-sticky, range, roundrobin or sticky assignor"},
	{kerr.MessageTooLarge, core.FaultTooLarge, "raise the topic's max.message.bytes, and max_message_size with it"},
	{kerr.RecordListTooLarge, core.FaultTooLarge, "raise the topic's segment.bytes"},
	{kerr.InvalidRecord, core.FaultInvalid, "set the header partition-key if the topic is compacted"},
	{kerr.InvalidTimestamp, core.FaultConflict, "compare this machine's clock with the broker's"},
}

// fault converts a client error to a fault. The fault is transient unless the error is listed in
// remedies or is a TLS certificate error or alert.
func fault(action string, err error) *core.Fault {
	permanent := func(code core.FaultCode, fix string) *core.Fault {
		return &core.Fault{Code: code, Message: fmt.Sprintf("%s: %s; %s", action, strings.TrimSuffix(err.Error(), "."), fix)}
	}
	for _, r := range remedies {
		if errors.Is(err, r.err) {
			return permanent(r.code, r.fix)
		}
	}
	if certdate.Invalid(err) {
		return permanent(core.FaultDenied, certdate.Fix)
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return permanent(core.FaultDenied, "check tls_ca and tls_server_name")
	}
	f := &core.Fault{Code: core.FaultUnavailable, Message: fmt.Sprintf("%s: %v", action, err), Transient: true}
	switch op, ok := errors.AsType[*net.OpError](err); {
	case ok && op.Op == "remote error": // a TLS alert
		return permanent(core.FaultDenied, "check tls_cert and tls_key")
	case ok && op.Op == "dial":
		f.Message += "; check brokers, and that the broker is running"
	}
	return f
}
