// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/redact"
	"github.com/longshore-go/longshore/plugins/internal/certdate"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

var (
	// ErrClosed reports that Close ended the connection.
	ErrClosed = errors.New("the client is closed")
	// ErrLost reports that the broker closed the connection without a DISCONNECT.
	ErrLost = errors.New("the broker closed the connection")

	errPingTimeout = errors.New("no answer to a ping within keep_alive")
)

// A ReasonError is a failed CONNACK or a DISCONNECT from the broker.
type ReasonError struct {
	Packet          byte // packets.CONNACK or packets.DISCONNECT
	Code            byte
	Reason          string
	ServerReference string
}

func (e *ReasonError) Error() string {
	s := "the broker refused the connection: "
	if e.Packet == packets.DISCONNECT {
		s = "the broker disconnected: "
	}
	s += packet.Describe(e.Code)
	if e.Reason != "" {
		s += fmt.Sprintf(": %.200q", e.Reason)
	}
	if e.ServerReference != "" {
		s += fmt.Sprintf(", it refers to %.200q", e.ServerReference)
	}
	return s
}

// handshakeError reports that the peer did not answer like an MQTT 5 broker.
type handshakeError struct{ error }

// advice classifies a failure and names the setting to change.
type advice struct {
	code         core.FaultCode
	setting, fix string
}

var adviceByCode = map[byte]advice{
	packet.CodeVersion:                {core.FaultUnsupported, "url", "use a broker that supports MQTT 5"},
	packet.CodeClientID:               {core.FaultInvalid, "client_id", "choose an id that the broker allows"},
	packet.CodeCredentials:            {core.FaultDenied, "username", "check the username and password"},
	packet.CodeNotAuthorized:          {core.FaultDenied, "username", "check the username and password, and that the broker allows this client_id"},
	packet.CodeBanned:                 {core.FaultDenied, "client_id", "lift the broker's ban on this client"},
	packet.CodeAuthMethod:             {core.FaultDenied, "username", "enable password or certificate authentication on the broker"},
	packet.CodeTakenOver:              {core.FaultConflict, "client_id", "another client connected with this id; give each instance its own"},
	packet.CodeTopicInvalid:           {core.FaultInvalid, "will.topic", "choose a topic that the broker allows"},
	packet.CodeTooLarge:               {core.FaultTooLarge, "will.payload", "shorten it to fit the broker's packet limit"},
	packet.CodePayloadFormat:          {core.FaultInvalid, "will.content_type", "use a content type that matches the payload"},
	packet.CodeRetainUnsupported:      {core.FaultUnsupported, "will.retain", "set it to false"},
	packet.CodeQoSUnsupported:         {core.FaultUnsupported, "will.qos", "use a lower QoS"},
	packet.CodeMoved:                  {core.FaultUnavailable, "url", "use the broker's new address"},
	packet.CodeSharedUnsupported:      {core.FaultUnsupported, "", "remove the group option"},
	packet.CodeIdentifiersUnsupported: {core.FaultUnsupported, "", "use a broker that supports subscription identifiers"},
	packet.CodeWildcardsUnsupported:   {core.FaultUnsupported, "", "subscribe without wildcards"},
}

const checkURL = "the port, the scheme (mqtt://, mqtts://, ws:// or wss://) and any WebSocket path"

var unreachableAdvice = advice{core.FaultUnavailable, "url", "check that the broker is running, " + checkURL}

// diagnose describes a failure and its fix. The fault is transient unless retrying the
// current address cannot help.
//
// Most failures are configuration mistakes only before the first connection. Later, a
// file or certificate may be in the middle of a rotation, the broker's authentication
// backend may be down, or a load balancer may answer for an absent broker.
func (c *Client) diagnose(err error) *core.Fault {
	connected := c.links > 0
	if is[*core.Fault](err) { // the fault comes from reading a TLS or password file
		f := fault.Wrap(c.name(), err)
		f.Transient = connected
		return f
	}
	a, transient := tlsAdvice(err), connected
	switch reason, ok := errors.AsType[*ReasonError](err); {
	case ok:
		a = cmp.Or(adviceByCode[reason.Code], advice{core.FaultUnavailable, "url", "check the broker's log"})
		transient = reason.retryable(connected)
		if reason.Code == packet.CodeCredentials || reason.Code == packet.CodeNotAuthorized {
			a.fix += redact.PasswordHint(string(c.password))
		}
	case is[*handshakeError](err):
		err = fmt.Errorf("the peer is not an MQTT 5 broker: %w", err)
		a = advice{core.FaultUnsupported, "url", "check the broker's MQTT version, " + checkURL}
	case a == advice{}:
		a, transient = unreachableAdvice, true
	}
	f := a.fault(c.name() + ": " + err.Error())
	f.Transient = transient
	return f
}

func (a advice) fault(message string) *core.Fault {
	return &core.Fault{Code: a.code, Message: message, Diagnostics: []core.Diagnostic{{Path: a.setting, Fix: a.fix}}}
}

// retryable reports whether a later attempt may succeed. The argument is true if the client has connected before.
func (e *ReasonError) retryable(connected bool) bool {
	switch e.Code {
	case packet.CodeTakenOver, packet.CodeSharedUnsupported, packet.CodeIdentifiersUnsupported, packet.CodeWildcardsUnsupported:
		return false
	case packet.CodeUnavailable, packet.CodeBusy, packet.CodeQuota, packet.CodeConnectionRate, packet.CodeUseAnother:
		return true
	case packet.CodeBanned, packet.CodeAuthMethod, packet.CodeMoved:
		return connected
	}
	return connected || e.Packet == packets.DISCONNECT
}

// tlsAdvice returns advice if a TLS setting or certificate explains err, and the zero value otherwise.
func tlsAdvice(err error) advice {
	switch {
	case is[x509.HostnameError](err):
		return advice{core.FaultDenied, "tls_server_name", "use a name from the broker's certificate, here or in url"}
	case certdate.Invalid(err):
		return advice{core.FaultDenied, "url", certdate.Fix}
	case is[*tls.CertificateVerificationError](err):
		return advice{core.FaultDenied, "tls_ca", "name the authority that signed the broker's certificate"}
	case is[tls.RecordHeaderError](err):
		return advice{core.FaultUnsupported, "url", "use the broker's TLS port, or mqtt:// or ws:// without TLS"}
	case fault.RefusedByPeer(err):
		return advice{core.FaultDenied, "tls_cert", "use a client certificate that the broker accepts, and check tls_alpn"}
	}
	return advice{}
}

func is[E error](err error) bool { return errors.As(err, new(E)) }

// unreachable returns the fault for a Start whose context has ended.
func (c *Client) unreachable(cause error) *core.Fault {
	f := unreachableAdvice.fault("")
	f.Transient = true
	switch {
	case c.lastErr != nil:
		f.Message = c.lastErr.Error()
	case errors.Is(cause, context.Canceled):
		f.Code, f.Message = core.FaultCanceled, c.name()+": not connected yet: "+cause.Error()
	default:
		f.Code, f.Message = core.FaultTimeout, c.name()+": no answer yet: "+cause.Error()
	}
	return f
}
