// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/longshore-go/longshore/core"
)

// denial is a permission violation. The server reports it asynchronously, and never answers the
// request that caused it.
type denial struct {
	subject string
	publish bool // true if a publish was denied, and false if a subscription was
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
	if strings.HasPrefix(d.subject, ackPrefix) { // omit the rest of the subject, which differs for each message
		return fault(core.FaultDenied, "the user may not publish to %s>, so it cannot ack messages; add the subject to the user's publish permissions", ackPrefix)
	}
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
	deny   func(denial)
}

// watch runs the callback whenever the server denies a matching API subject, until stop is called. A
// subject matches if it contains the given tokens, such as "STREAM.NAMES".
func (d *denials) watch(tokens string, deny func(denial)) (stop func()) {
	w := &watcher{"." + tokens + ".", deny}
	d.watchers.Store(w, nil)
	return func() { d.watchers.Delete(w) }
}

func (d *denials) notify(denied denial) {
	for key := range d.watchers.Range {
		if w := key.(*watcher); strings.Contains(denied.subject+".", w.tokens) {
			w.deny(denied)
		}
	}
}

// call runs f, which makes a JetStream API request. If the server denies the request, call cancels
// f and returns the denial instead of waiting for a timeout. tokens identifies the request's
// subject, as in denials.watch.
func call[T any](ctx context.Context, s *session, tokens string, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer s.denials.watch(tokens, func(d denial) { cancel(d.fault()) })()
	result, err := f(ctx)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return result, err
}

// handleError handles the client's asynchronous errors.
func (s *session) handleError(conn *nats.Conn, _ *nats.Subscription, err error) {
	switch d, denied := parseDenial(err); {
	case errors.Is(err, nats.ErrMaxSubscriptionsExceeded):
		s.overLimit.Store(true)
	case !denied && conn.IsConnected():
		s.log.Warn("the NATS client reported an error", "error", err)
	case !denied: // the connection is down; Dial or Ping will report that
	case d.publish && (strings.HasPrefix(d.subject, "$JS.") || strings.HasPrefix(d.subject, apiPrefix(s.settings))):
		s.denials.notify(d)
	case d.publish:
		s.publisher.deny(d)
	case strings.HasPrefix(d.subject, inboxPrefix(s.settings)):
		s.fail(errors.New(d.fault().Message)) // a plain error, so that the driver dials again
	default:
		s.log.Warn("messages that the server gives up on will not be logged", "error", d.fault())
	}
}

// probe checks a permission. It calls send, which must publish or subscribe to a subject that ends
// with suffix, and returns a fault if the server denies it. Only the suffix is compared, because a
// server replaces the API prefix of its own domain with $JS.API before it checks permissions.
func (s *session) probe(ctx context.Context, suffix string, send func() error) error {
	earlier := s.conn.LastError()
	err := send()
	if err == nil {
		err = s.flush(ctx)
	}
	if d, ok := s.denialSince(earlier); ok && strings.HasSuffix(d.subject, suffix) {
		return d.fault()
	}
	return err
}

// denialSince returns the connection's last error, if it is a denial and is not the given earlier error.
func (s *session) denialSince(earlier error) (denial, bool) {
	last := s.conn.LastError()
	if last == earlier { //nolint:errorlint // compare identity, to tell a new error from an earlier one
		return denial{}, false
	}
	return parseDenial(last)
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
		f := denial{subject: inboxPrefix(s.settings) + ">"}.fault()
		f.Message += ", or set inbox_prefix to a prefix that they allow"
		return f
	}
	return err
}
