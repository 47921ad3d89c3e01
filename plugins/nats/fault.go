// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
)

// Server error codes for which package jetstream has no constants.
const (
	codeAccountFull     jetstream.ErrorCode = 10002
	codeNoLeader        jetstream.ErrorCode = 10008
	codeServerFull      jetstream.ErrorCode = 10023
	codeMemoryFull      jetstream.ErrorCode = 10028
	codeStorageFull     jetstream.ErrorCode = 10047
	codeInvalidStream   jetstream.ErrorCode = 10052
	codeSubjectsOverlap jetstream.ErrorCode = 10065
	codeStoreFailed     jetstream.ErrorCode = 10077
	codeSealed          jetstream.ErrorCode = 10109
	codeMaxAckPending   jetstream.ErrorCode = 10121
	codeSameIDInFlight  jetstream.ErrorCode = 10158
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
	case codeSealed:
		return fault(core.FaultDenied, "%s; move the subject to another stream", answer)
	case codeInvalidStream, jetstream.JSErrCodeConsumerCreate: // their status is 500, but waiting does not help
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

// denial is a permission violation. The server reports it asynchronously, and never answers the
// request that caused it.
type denial struct {
	subject string
	publish bool // false for a subscription
}

// parseDenial converts a permission violation error to a denial. It parses the error message,
// because the client exposes the subject in no other way.
func parseDenial(err error) (denial, bool) {
	if !errors.Is(err, nats.ErrPermissionViolation) {
		return denial{}, false
	}
	action, rest, _ := strings.Cut(err.Error(), ` to "`)
	quoted, _ := strconv.QuotedPrefix(`"` + rest) // on error, quoted is empty and Unquote fails
	subject, err := strconv.Unquote(quoted)
	return denial{subject: subject, publish: strings.HasSuffix(action, "Publish")}, err == nil
}

func (d denial) fault() *core.Fault {
	action := "subscribe"
	if d.publish {
		action = "publish"
	}
	return fault(core.FaultDenied, "the user may not %s to %s; add the subject to the user's %[1]s permissions", action, d.subject)
}

// denials forwards permission violations to the JetStream API calls that are waiting for a
// response.
type denials struct{ watchers sync.Map }

type watcher struct {
	tokens string
	deny   func(error)
}

// watch calls deny whenever the server denies a matching API subject, until stop is called. A
// subject matches if it contains the tokens argument, such as "STREAM.NAMES".
func (d *denials) watch(tokens string, deny func(error)) (stop func()) {
	w := &watcher{"." + tokens + ".", deny}
	d.watchers.Store(w, nil)
	return func() { d.watchers.Delete(w) }
}

func (d *denials) notify(denied denial) {
	for key := range d.watchers.Range {
		if w := key.(*watcher); strings.Contains(denied.subject+".", w.tokens) {
			w.deny(denied.fault())
		}
	}
}

// call runs f, which makes a JetStream API request. If the server denies the request, call cancels
// f and returns the denial instead of waiting for a timeout. tokens identifies the request's
// subject, as in denials.watch.
func call[T any](ctx context.Context, s *session, tokens string, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer s.denials.watch(tokens, cancel)()
	result, err := f(ctx)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return result, err
}

// handleError handles the client's asynchronous errors.
func (s *session) handleError(conn *nats.Conn, _ *nats.Subscription, err error) {
	switch d, denied := parseDenial(err); {
	case !denied && conn.IsConnected():
		s.log.Warn("the NATS client reported an error", "error", err)
	case !denied: // the connection is down, which Dial or Ping reports
	case d.publish && strings.HasPrefix(d.subject, "$JS."):
		s.denials.notify(d)
	case d.publish:
		s.publisher.deny(d)
	case strings.HasPrefix(d.subject, nats.InboxPrefix):
		s.fail(errors.New(d.fault().Message)) // a plain error, so that the driver dials again
	default:
		s.log.Warn("messages that the server gives up on will not be logged", "error", d.fault())
	}
}

// probe checks a permission. It calls send, which must publish or subscribe to subject, and returns
// a fault if the server denies it.
func (s *session) probe(ctx context.Context, subject string, send func() error) error {
	earlier := s.conn.LastError()
	err := send()
	if err == nil {
		err = s.flush(ctx)
	}
	if last := s.conn.LastError(); last != earlier { //nolint:errorlint // compare identity, to tell a new error from an earlier one
		if d, ok := parseDenial(last); ok && d.subject == subject {
			return d.fault()
		}
	}
	return err
}

// checkInbox checks that the user may subscribe to inbox subjects. Without that permission, every
// request would time out.
func (s *session) checkInbox(ctx context.Context) error {
	subject := s.conn.NewInbox()
	err := s.probe(ctx, subject, func() (err error) {
		s.inbox, err = s.conn.SubscribeSync(subject)
		return err
	})
	if _, denied := errors.AsType[*core.Fault](err); denied {
		return denial{subject: nats.InboxPrefix + ">"}.fault()
	}
	return err
}
