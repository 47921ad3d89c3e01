// SPDX-License-Identifier: Apache-2.0

package session

import (
	"errors"
	"io"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/client"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/outbox"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// endOf classifies a disconnect by how likely it is that one of our publishes caused it. It also returns
// the reason code of the broker's DISCONNECT, or 0 if there was none.
func endOf(err error) (end outbox.End, code byte) {
	if r, ok := errors.AsType[*client.ReasonError](err); ok {
		return endOfCode(r.Code), r.Code
	}
	switch {
	case errors.Is(err, client.ErrLost), errors.Is(err, io.ErrUnexpectedEOF):
		return outbox.EndByServer, 0
	case syserr.Is(err, syscall.ECONNRESET, syscall.EPIPE):
		return outbox.EndReset, 0
	}
	return outbox.EndOther, 0
}

func endOfCode(code byte) outbox.End {
	switch code {
	case packet.CodeBusy, packet.CodeShuttingDown, packet.CodeKeepAlive, packet.CodeTakenOver, packet.CodeRateTooHigh,
		packet.CodeQuota, packet.CodeAdministrative, packet.CodeUseAnother, packet.CodeMoved, packet.CodeConnectionRate,
		packet.CodeConnectTime:
		return outbox.EndOther
	case packet.CodeNotAuthorized, packet.CodeTopicInvalid, packet.CodeTooLarge, packet.CodePayloadFormat,
		packet.CodeRetainUnsupported, packet.CodeQoSUnsupported:
		return outbox.EndRejected
	}
	return outbox.EndByServer
}
