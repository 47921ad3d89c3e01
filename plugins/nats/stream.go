// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// subjectsTimeout limits lookups of a stream's subjects where the caller can continue without the result.
const subjectsTimeout = time.Second

// sourceStream returns the stream that a subscription to subject reads. If create is true, it
// creates a missing stream, unless the subscription is temporary or names its stream.
func (s *session) sourceStream(ctx context.Context, subject string, o *settings.SubscribeOptions, create bool) (jetstream.Stream, error) {
	if o.Stream != "" {
		stream, err := s.stream(ctx, o.Stream)
		if isNotFound(err) {
			return nil, fault(core.FaultNotFound, "%v; create it, or correct the stream option", err)
		}
		if err != nil {
			return nil, err
		}
		return stream, s.checkFilter(ctx, stream, subject)
	}
	stream, err := s.findStream(ctx, subject, create && !o.Temporary)
	if isNotFound(err) && o.Temporary {
		return nil, fault(core.FaultNotFound, "no stream stores subject %s, and a temporary subscription creates none; start the service or publish first", subject)
	}
	return stream, err
}

// findStream returns the stream that stores subject. If there is none, it creates one if create is
// true, and otherwise returns a fault.
func (s *session) findStream(ctx context.Context, subject string, create bool) (jetstream.Stream, error) {
	name, err := s.findStreamName(ctx, subject, create)
	if err != nil {
		return nil, err
	}
	return s.stream(ctx, name)
}

func (s *session) findStreamName(ctx context.Context, subject string, create bool) (string, error) {
	names, err := s.streamNames(ctx, subject)
	if err == nil && len(names) == 0 && create {
		if err = s.createStream(ctx, subject); err == nil {
			names, err = s.streamNames(ctx, subject)
		}
	}
	switch {
	case err != nil:
		return "", err
	case len(names) == 0:
		return "", noStream(subject)
	case len(names) > 1:
		return "", fault(core.FaultConflict, "subject %s spans the streams %s; subscribe to each with the stream option", subject, strings.Join(names, ", "))
	}
	return names[0], nil
}

// storedSubjects returns the subjects of the stream that stores subject, and creates the stream if
// there is none. If the stream does not answer soon, it returns only subject, because messages for
// other streams may be waiting behind this lookup.
func (s *session) storedSubjects(ctx context.Context, subject string) ([]string, error) {
	name, err := s.findStreamName(ctx, subject, true)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, subjectsTimeout)
	defer cancel()
	subjects := []string{subject}
	if stream, err := s.stream(ctx, name); err == nil {
		subjects = stream.CachedInfo().Config.Subjects
	}
	return subjects, nil
}

func isNotFound(err error) bool {
	f, ok := errors.AsType[*core.Fault](err)
	return ok && f.Code == core.FaultNotFound
}

func noStream(subject string) *core.Fault {
	return fault(core.FaultNotFound, "no stream stores subject %s; add the subject to a stream, or set auto_create: true", subject)
}

func (s *session) stream(ctx context.Context, name string) (jetstream.Stream, error) {
	stream, err := query(ctx, s, "STREAM.INFO."+name, func(ctx context.Context) (jetstream.Stream, error) { return s.js.Stream(ctx, name) })
	return stream, s.classifyRequest("look up stream "+name, err)
}

// streamNames returns the streams whose subjects overlap with subject.
func (s *session) streamNames(ctx context.Context, subject string) ([]string, error) {
	names, err := s.listStreams(ctx, subject)
	return names, s.classifyRequest("find the stream of "+subject, err)
}

// listStreams is like streamNames, but returns the client's error unchanged. A permission violation is a fault.
func (s *session) listStreams(ctx context.Context, subject string) ([]string, error) {
	return query(ctx, s, "STREAM.NAMES", func(ctx context.Context) (names []string, err error) {
		list := s.js.StreamNames(ctx, jetstream.WithStreamListSubject(subject))
		for name := range list.Name() {
			names = append(names, name)
		}
		return names, list.Err()
	})
}
