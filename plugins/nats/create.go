// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
)

// defaultReplicas is the fewest replicas with which a stream survives the loss of a server.
const defaultReplicas = 3

// createStream creates a stream for all subjects that have the same first token as subject. A
// publisher to orders.paid and a subscriber to orders.* therefore create the same stream, whichever
// starts first. If an existing stream already stores some of those subjects, the new stream stores
// only subject.
func (s *session) createStream(ctx context.Context, subject string) error {
	if isReserved(s.settings, subject) {
		return fault(core.FaultNotFound, "no stream stores subject %s, and auto_create would capture the server's own subjects; create the stream yourself", subject)
	}
	first := firstToken(subject)
	for _, config := range []jetstream.StreamConfig{
		{Name: streamName(first), Subjects: []string{first, first + ".>"}},
		{Name: hashedName(subject), Subjects: []string{subject}},
	} {
		config.MaxBytes = s.settings.StreamMaxBytes
		config.MaxAge = time.Duration(s.settings.StreamMaxAge)
		if err := s.createReplicated(ctx, config); !isTaken(err) {
			return s.classifyRequest("create stream "+config.Name, err)
		}
	}
	return nil // another client has just created a stream for subject
}

// createReplicated creates a stream with stream_replicas replicas. Without that setting it asks for
// defaultReplicas, and falls back to one replica. It cannot check beforehand whether JetStream is
// clustered, because the connected server may be a leaf node.
func (s *session) createReplicated(ctx context.Context, config jetstream.StreamConfig) error {
	create := func(replicas int) error {
		config.Replicas = replicas
		// Creating a stream succeeds if it already exists with the same configuration.
		_, err := call(ctx, s, "STREAM.CREATE."+config.Name, func(ctx context.Context) (jetstream.Stream, error) { return s.js.CreateStream(ctx, config) })
		return err
	}
	refusal := create(cmp.Or(s.settings.StreamReplicas, defaultReplicas))
	if s.settings.StreamReplicas != 0 || !oneReplicaMayFit(refusal) {
		return refusal
	}
	err := create(1)
	if err == nil && !hasCode(refusal, codeNotClustered) {
		s.log.Warn("the new stream has one replica, because three were refused; it is unavailable while its server is down",
			"stream", config.Name, "error", refusal)
	}
	return err
}

// oneReplicaMayFit reports whether err could be due to the number of replicas. It is false during an
// outage, because a temporary failure must not leave the stream with only one replica.
func oneReplicaMayFit(err error) bool {
	api, answered := errors.AsType[*jetstream.APIError](err)
	return answered && !isTaken(err) && classifyAnswer("", api).Code != core.FaultUnavailable
}

// isTaken reports whether err says that another stream has the name or some of the subjects.
func isTaken(err error) bool {
	return hasCode(err, codeSubjectsOverlap) || errors.Is(err, jetstream.ErrStreamNameAlreadyInUse)
}

func streamName(token string) string {
	if isName(token) {
		return token
	}
	return hashedName(token + ".>")
}

// hashedName returns a valid stream name for subject: a readable prefix, followed by a hash that
// makes it unique.
func hashedName(subject string) string {
	sum := sha256.Sum256([]byte(subject))
	return fmt.Sprintf("%.40s-%x", strings.NewReplacer(".", "_", "*", "_", ">", "_", "/", "_", `\`, "_").Replace(subject), sum[:4])
}
