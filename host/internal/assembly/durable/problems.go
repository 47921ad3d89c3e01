// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"bytes"
	"sync/atomic"

	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
)

// sharedProblems holds this replica's latest health problems, encoded for the other replicas and the CLI.
type sharedProblems struct{ encoded atomic.Pointer[[]byte] }

func (p *sharedProblems) load() []byte {
	if encoded := p.encoded.Load(); encoded != nil {
		return *encoded
	}
	return nil
}

// ShareProblems makes this replica's encoded health problems visible to the other replicas and the CLI.
// With a shared journal, they are sent with the next heartbeat.
func (r *Runtime) ShareProblems(encoded []byte) {
	if bytes.Equal(encoded, r.problems.load()) {
		return
	}
	// If the write fails, the next sample tries again. Host.Health still reports the problems.
	if post := r.o.Journal.parts.PostProblems; post == nil || isolate(func() error { return post(encoded) }) == nil {
		r.problems.encoded.Store(&encoded)
	}
}

// Reports returns this replica's name, and what the other replicas have shared.
func (s *Status) Reports() (self string, others []diagnosis.Report) {
	for _, r := range s.Replicas {
		switch {
		case r.ID == s.Self:
			self = r.Name
		case len(r.Problems) > 0 && !s.viewFailed:
			others = append(others, diagnosis.Decode(r.Name, r.Problems))
		}
	}
	return self, others
}
