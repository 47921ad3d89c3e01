// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"errors"
	"fmt"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
)

func invalid(path, message, fix string) error {
	return &core.Fault{Code: core.FaultInvalid, Message: "configure rabbitmq", Diagnostics: []core.Diagnostic{{Path: path, Message: message, Fix: fix}}}
}

func faultf(code core.FaultCode, format string, args ...any) *core.Fault {
	return &core.Fault{Code: code, Message: fmt.Sprintf(format, args...)}
}

func transientf(code core.FaultCode, format string, args ...any) *core.Fault {
	f := faultf(code, format, args...)
	f.Transient = true
	return f
}

// channelException returns the broker's reason for closing a channel, or nil if err is
// anything else, such as a broken connection.
func channelException(err error) *amqp.Error {
	if e, ok := errors.AsType[*amqp.Error](err); ok && e != nil && e.Server && e.Code >= amqp.AccessRefused && e.Code <= amqp.PreconditionFailed {
		return e
	}
	return nil
}

// isMissing reports whether err means that a queue or exchange does not exist. It has to check the
// reply text, because the broker uses the same reply code for a queue whose node is down.
func isMissing(err error) bool {
	e := channelException(err)
	return e != nil && e.Code == amqp.NotFound && (strings.HasPrefix(e.Reason, "NOT_FOUND - no ") || strings.Contains(e.Reason, "' doesn't exist")) // the first wording is RabbitMQ's, the second LavinMQ's
}

// classify converts a channel exception to a fault, with a suggested fix if one is known. It
// returns other errors as plain errors, so that the driver reconnects.
func classify(action string, err error) error {
	switch e := channelException(err); {
	case e == nil:
		return fmt.Errorf("%s: %w", action, err)
	case isMissing(e):
		return faultf(core.FaultNotFound, "%s: %s; create it, or set auto_create: true", action, e.Reason)
	case e.Code == amqp.AccessRefused && strings.Contains(e.Reason, "exclusive use"), e.Code == amqp.ResourceLocked:
		return transientf(core.FaultConflict, "%s: %s; stop the client that holds the queue", action, e.Reason)
	case e.Code == amqp.AccessRefused:
		return faultf(core.FaultDenied, "%s: %s; check the name and the user's permissions (rabbitmqctl set_permissions)", action, e.Reason)
	case e.Code == amqp.PreconditionFailed && strings.Contains(e.Reason, "message size"):
		return faultf(core.FaultTooLarge, "%s: %s; send less, or raise the broker's max_message_size", action, e.Reason)
	case e.Code == amqp.PreconditionFailed:
		return faultf(core.FaultInvalid, "%s: %s", action, e.Reason)
	default:
		return transientf(core.FaultUnavailable, "%s: %s", action, e.Reason)
	}
}
