// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
)

// checkFilter returns a fault if a stream neither holds nor can receive a message that matches
// subject. The server accepts such a consumer, which then receives nothing.
func (s *session) checkFilter(ctx context.Context, stream jetstream.Stream, subject string) error {
	config := stream.CachedInfo().Config
	patterns := s.possibleSubjects(ctx, &config)
	if slices.ContainsFunc(patterns, func(pattern string) bool { return overlaps(pattern, subject) }) {
		return nil
	}
	// The stream may still hold messages for a subject that was removed from it.
	info, err := query(ctx, s, "STREAM.INFO."+config.Name, func(ctx context.Context) (*jetstream.StreamInfo, error) {
		return stream.Info(ctx, jetstream.WithSubjectFilter(subject))
	})
	if err != nil || len(info.State.Subjects) > 0 {
		return s.classifyRequest("look up stream "+config.Name, err)
	}
	return fault(core.FaultConflict, "subject %s matches nothing in stream %s, which stores %s; correct the subject or the stream option",
		subject, config.Name, strings.Join(patterns, ", "))
}

// possibleSubjects returns patterns that match every message that a stream can receive. They may
// match more.
func (s *session) possibleSubjects(ctx context.Context, config *jetstream.StreamConfig) []string {
	patterns := slices.Clone(config.Subjects)
	if config.Mirror != nil {
		patterns = append(patterns, s.sourcedSubjects(ctx, config.Mirror)...)
	}
	for _, source := range config.Sources {
		patterns = append(patterns, s.sourcedSubjects(ctx, source)...)
	}
	if t := config.SubjectTransform; t != nil {
		patterns = append(patterns, transformedSubjects(t))
	}
	return patterns
}

// sourcedSubjects is like possibleSubjects, but for the messages that a stream copies from another stream.
func (s *session) sourcedSubjects(ctx context.Context, source *jetstream.StreamSource) []string {
	var patterns []string
	for i := range source.SubjectTransforms {
		patterns = append(patterns, transformedSubjects(&source.SubjectTransforms[i]))
	}
	switch {
	case len(patterns) > 0:
		return patterns
	case source.FilterSubject != "":
		return []string{source.FilterSubject}
	case source.External != nil:
		return []string{">"}
	}
	// Use a short timeout, because a mirror must stay readable while its origin stream is down or forbidden.
	ctx, cancel := context.WithTimeout(ctx, subjectsTimeout)
	defer cancel()
	origin, err := s.stream(ctx, source.Name)
	if err != nil {
		return []string{">"}
	}
	config := &origin.CachedInfo().Config
	if config.Mirror != nil || len(config.Sources) > 0 || config.SubjectTransform != nil {
		return []string{">"}
	}
	return config.Subjects
}

// transformedSubjects returns a pattern for the results of a transform. A function in its
// destination can produce any number of tokens.
func transformedSubjects(t *jetstream.SubjectTransformConfig) string {
	pattern := cmp.Or(t.Destination, t.Source, ">")
	if function := strings.IndexAny(pattern, "{$"); function >= 0 {
		return pattern[:strings.LastIndexByte(pattern[:function], '.')+1] + ">"
	}
	return pattern
}
