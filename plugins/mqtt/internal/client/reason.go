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

// passwordFileError reports that the password file is unusable.
type passwordFileError struct{ error }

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

// fatal returns a fault if retrying the current address cannot help.
func (c *Client) fatal(err error) *core.Fault {
	a := tlsAdvice(err)
	if e, ok := errors.AsType[*ReasonError](err); ok && !c.retryable(e) {
		a = cmp.Or(adviceByCode[e.Code], advice{core.FaultUnavailable, "url", "check the broker's log"})
	}
	// These are configuration mistakes only at startup. Later, a load balancer may
	// answer for an absent broker, or the file may be in the middle of a rotation.
	if c.links == 0 {
		switch {
		case is[*handshakeError](err):
			err = fmt.Errorf("the peer is not an MQTT 5 broker: %w", err)
			a = advice{core.FaultUnsupported, "url", "check the broker's MQTT version, " + checkURL}
		case is[*passwordFileError](err):
			a = advice{core.FaultInvalid, "password_file", "name a readable file that contains the password"}
		}
	}
	if a == (advice{}) {
		return nil
	}
	return &core.Fault{Code: a.code, Message: c.name() + ": " + err.Error(), Diagnostics: []core.Diagnostic{{Path: a.setting, Fix: a.fix}}}
}

const checkURL = "the port, the scheme (mqtt://, mqtts://, ws:// or wss://) and any WebSocket path"

func (c *Client) retryable(e *ReasonError) bool {
	if e.Packet == packets.DISCONNECT {
		// "Not authorized" is retried: brokers send it for one forbidden publish or an
		// expired token. If access is revoked, the next CONNACK says so.
		switch e.Code {
		case packet.CodeTakenOver, packet.CodeBanned, packet.CodeAuthMethod, packet.CodeMoved,
			packet.CodeSharedUnsupported, packet.CodeIdentifiersUnsupported, packet.CodeWildcardsUnsupported:
			return false
		}
		return true
	}
	switch e.Code {
	case packet.CodeUnavailable, packet.CodeBusy, packet.CodeQuota, packet.CodeConnectionRate, packet.CodeUseAnother:
		return true
	case packet.CodeError, packet.CodeImplementation:
		return c.links > 0
	case packet.CodeCredentials, packet.CodeNotAuthorized:
		return c.links > 0 && c.config.PasswordFile != "" // a new password may be on its way
	}
	return false
}

// tlsAdvice returns the zero advice unless err is a permanent TLS failure.
func tlsAdvice(err error) advice {
	certificate, invalid := errors.AsType[x509.CertificateInvalidError](err)
	switch {
	case is[x509.HostnameError](err):
		return advice{core.FaultDenied, "tls_server_name", "use a name from the broker's certificate, here or in url"}
	case invalid && certificate.Reason == x509.Expired:
		return advice{core.FaultDenied, "url", "renew the broker's certificate, or correct this machine's clock"}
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

// unreachable is the fault of a Start whose context has ended.
func (c *Client) unreachable(cause error) *core.Fault {
	f := &core.Fault{Transient: true, Diagnostics: []core.Diagnostic{{Path: "url", Fix: "check that the broker is running, " + checkURL}}}
	switch {
	case c.lastErr != nil:
		f.Code, f.Message = core.FaultUnavailable, c.lastErr.Error()
	case errors.Is(cause, context.Canceled):
		f.Code, f.Message = core.FaultCanceled, c.name()+": not connected yet: "+cause.Error()
	default:
		f.Code, f.Message = core.FaultTimeout, c.name()+": no answer yet: "+cause.Error()
	}
	return f
}
