// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
)

// Server error codes for which package jetstream has no constants.
const (
	codeAccountFull         jetstream.ErrorCode = 10002
	codeNoPeers             jetstream.ErrorCode = 10005
	codeNoLeader            jetstream.ErrorCode = 10008
	codeServerFull          jetstream.ErrorCode = 10023
	codeMemoryFull          jetstream.ErrorCode = 10028
	codeStorageFull         jetstream.ErrorCode = 10047
	codeInvalidStream       jetstream.ErrorCode = 10052
	codeSubjectsOverlap     jetstream.ErrorCode = 10065
	codeNotClustered        jetstream.ErrorCode = 10074
	codeStoreFailed         jetstream.ErrorCode = 10077
	codeWorkQueueTaken      jetstream.ErrorCode = 10100
	codeSealed              jetstream.ErrorCode = 10109
	codeMaxBytesRequired    jetstream.ErrorCode = 10113
	codeNoTier              jetstream.ErrorCode = 10120
	codeMaxAckPending       jetstream.ErrorCode = 10121
	codeMaxBytesTooHigh     jetstream.ErrorCode = 10122
	codeStreamMoving        jetstream.ErrorCode = 10124
	codeSameIDInFlight      jetstream.ErrorCode = 10158
	codeMembersChanging     jetstream.ErrorCode = 10202
	codeStreamRecreated     jetstream.ErrorCode = 10225
	codeStreamReconfiguring jetstream.ErrorCode = 10226
)

func fault(code core.FaultCode, format string, args ...any) *core.Fault {
	return &core.Fault{Code: code, Message: fmt.Sprintf(format, args...)}
}

func transient(code core.FaultCode, format string, args ...any) *core.Fault {
	f := fault(code, format, args...)
	f.Transient = true
	return f
}

func hasCode(err error, code jetstream.ErrorCode) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return ok && api.ErrorCode == code
}

// classify converts a client error to a fault. It returns connection errors as plain errors, so
// that the driver reconnects.
func classify(operation string, err error) error {
	_, isFault := errors.AsType[*core.Fault](err)
	api, isAPI := errors.AsType[*jetstream.APIError](err)
	switch {
	case err == nil || isFault:
		return err
	case errors.Is(err, nats.ErrNoResponders):
		return transient(core.FaultUnavailable, "%s: no server answered; JetStream may be disabled, or its servers may be down", operation)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, nats.ErrTimeout):
		return transient(core.FaultTimeout, "%s: JetStream did not answer in time; a server may be down, or a leader may be changing", operation)
	case errors.Is(err, jetstream.ErrAsyncPublishTimeout):
		// If no stream stores the subject but a core NATS client subscribes to it, the server does
		// not report "no responders".
		return transient(core.FaultTimeout, "%s: no stream confirmed the message within %v; the stream's leader may have changed, or only core NATS subscribers may listen",
			operation, confirmTimeout)
	case errors.Is(err, jetstream.ErrInvalidJSAck):
		return transient(core.FaultTimeout, "%s: the answer was not a stream's confirmation; a core NATS subscriber may have replied", operation)
	case errors.Is(err, nats.ErrMaxPayload):
		return fault(core.FaultTooLarge, "%s: the message is too large; raise the server's max_payload", operation)
	case isAPI:
		return classifyAnswer(operation, api)
	}
	return fmt.Errorf("%s: %w", operation, err)
}

// classifyAnswer converts an error that JetStream has sent to a fault.
func classifyAnswer(operation string, api *jetstream.APIError) *core.Fault {
	answer := operation + ": " + api.Description
	switch api.ErrorCode {
	case jetstream.JSErrCodeJetStreamNotEnabled, jetstream.JSErrCodeJetStreamNotEnabledForAccount:
		return transient(core.FaultUnavailable, "%s; enable JetStream for the server and the account", answer)
	case jetstream.JSErrCodeStreamMessageExceedsMaximum:
		return fault(core.FaultTooLarge, "%s; raise the stream's max_msg_size", answer)
	case codeSameIDInFlight:
		return transient(core.FaultTimeout, "%s", answer)
	case codeAccountFull, codeServerFull, codeMemoryFull, codeStorageFull:
		return transient(core.FaultExhausted, "%s; free space in JetStream, or raise its limits", answer)
	case codeStoreFailed:
		return storeFault(answer, api.Description)
	case codeWorkQueueTaken:
		return fault(core.FaultInvalid, "%s; a work queue does not fan out, so use a stream with limits or interest retention for several groups", answer)
	case codeSealed:
		return fault(core.FaultDenied, "%s; move the subject to another stream", answer)
	case codeStreamMoving, codeMembersChanging, codeStreamRecreated, codeStreamReconfiguring: // these have status 400, but are temporary
		return transient(core.FaultUnavailable, "%s", answer)
	case codeNoPeers:
		if strings.Contains(api.Description, "peer offline") {
			return transient(core.FaultUnavailable, "%s; start the cluster's other servers, or lower stream_replicas", answer)
		}
		return transient(core.FaultExhausted, "%s; add servers or storage, or lower stream_replicas or stream_max_bytes", answer)
	case codeNotClustered:
		return fault(core.FaultInvalid, "%s; remove stream_replicas", answer)
	case codeNoTier:
		return fault(core.FaultInvalid, "%s; set stream_replicas to a number that the account allows", answer)
	case codeMaxBytesRequired:
		return fault(core.FaultInvalid, "%s; set stream_max_bytes", answer)
	case codeMaxBytesTooHigh:
		return fault(core.FaultInvalid, "%s; lower stream_max_bytes", answer)
	case codeInvalidStream, jetstream.JSErrCodeConsumerCreate:
		// These errors have status 500, but a retry helps only if the server was closing the stream or consumer.
		if strings.HasSuffix(api.Description, " closed") {
			return transient(core.FaultUnavailable, "%s; its server may be shutting down", answer)
		}
		return fault(core.FaultInvalid, "%s", answer)
	default:
	}
	switch {
	case api.Code >= http.StatusInternalServerError, api.Code == http.StatusTooManyRequests:
		return transient(core.FaultUnavailable, "%s", answer)
	case api.Code == http.StatusNotFound:
		return fault(core.FaultNotFound, "%s", answer)
	}
	return fault(core.FaultInvalid, "%s", answer)
}

// storeFault returns the fault for a message that a stream did not store. All causes have the same
// error code, so only the description tells them apart.
func storeFault(answer, description string) *core.Fault {
	switch {
	case strings.HasSuffix(description, " large"):
		return fault(core.FaultTooLarge, "%s; send less", answer)
	case strings.HasPrefix(description, "maximum "):
		return transient(core.FaultExhausted, "%s; consume from the stream, or raise its limits", answer)
	}
	return transient(core.FaultUnavailable, "%s", answer)
}
