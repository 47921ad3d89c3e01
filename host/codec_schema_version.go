// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"log/slog"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
)

const (
	// maxSchemaVersions limits how many schema versions a subscription remembers. Later versions are ignored.
	maxSchemaVersions = 1000
	// maxSchemaReference is the size in bytes above which a core.SchemaHeader is ignored.
	maxSchemaReference = 4 << 10
)

// versionWatch warns when a new schema version reaches a handler that does not decode with schemas.
// If the layout has changed, a binary payload can decode into wrong values without an error.
type versionWatch struct {
	log *slog.Logger

	mu       sync.RWMutex
	seen     map[string]bool   // the versions seen so far, keyed by "subject@version"
	previous map[string]string // the most recently discovered version of each subject
}

// newVersionWatch returns a watch for s, or nil if s decodes with the writer's schema or collects dead letters.
func newVersionWatch(s *servedSubscription) *versionWatch {
	if s.config.handler.decoded && s.endpoint.run.opts.codecs.transport != nil || s.rules().collectFor != nil {
		return nil
	}
	return &versionWatch{log: s.endpoint.log.With("subscription", s.config.name), seen: map[string]bool{}, previous: map[string]string{}}
}

// note records a message's schema version, if it has one. w may be nil.
func (w *versionWatch) note(headers core.Headers) {
	reference, ok := headers.Get(core.SchemaHeader)
	if !ok || w == nil || len(reference) > maxSchemaReference {
		return
	}
	reference, _, _ = bytes.Cut(reference, []byte("#"))
	at := bytes.LastIndexByte(reference, '@')
	w.mu.RLock()
	ignored := at < 0 || w.seen[string(reference)] || len(w.seen) >= maxSchemaVersions
	w.mu.RUnlock()
	if ignored {
		return
	}
	subject, version := string(reference[:at]), string(reference[at+1:])
	if previous, changed := w.add(subject, version); changed {
		w.log.Warn("the schema version has changed, and the handler does not read the writer's schema",
			"schema", errtext.OneLine(subject, errtext.Long), "version", errtext.OneLine(version, errtext.Short),
			"previous", errtext.OneLine(previous, errtext.Short),
			"fix", "decode with the codec of schemaregistry.FromTransport, or check that the handler can read both versions")
	}
}

func (w *versionWatch) add(subject, version string) (previous string, changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	key := subject + "@" + version
	if w.seen[key] {
		return "", false
	}
	previous, changed = w.previous[subject]
	w.seen[key], w.previous[subject] = true, version
	return previous, changed
}
