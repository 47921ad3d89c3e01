// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"bytes"
	"context"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/sources"
)

// Sources implements durable.Recorder. Its calls bypass the link, so they never fail.
func (j *Journal) Sources() sources.Store { return j.db }

// Read implements [sources.Store].
func (d *Database) Read(context.Context) ([]byte, sources.Facts, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	facts := sources.Facts{Live: shared.Live(d.liveReplicas()), Stored: make(map[string]int)}
	for _, e := range d.entries {
		if e.local {
			facts.Stored[e.retry.Endpoint]++
		}
	}
	return d.encodedSources, facts, nil
}

// Swap implements [sources.Store].
func (d *Database) Swap(_ context.Context, old, record []byte) (swapped bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !bytes.Equal(old, d.encodedSources) {
		return false, nil
	}
	d.encodedSources = record
	d.sources, err = sources.Decode(record)
	return true, err
}
