// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"

	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/host/internal/publish"
	"github.com/longshore-go/longshore/pluginapi"
)

// newDelayer returns the store for the endpoint's delayed publishes, or nil without a
// journal.
func (a *attachedEndpoint) newDelayer() publish.Delayer {
	r := a.run
	if r.opts.journal == nil {
		return nil
	}
	return &copies.Delayer{Scheduler: r.retries, Endpoint: a.config.name}
}

// packedOptions is stored in Copy.Carry, which a delayed publish does not otherwise
// use. An older Journal implementation may not save Copy.DedupID and Copy.Options, but
// it does save Carry.
type packedOptions struct {
	DedupID string `json:"dedup_id,omitempty"`
	Options []byte `json:"options,omitempty"`
}

func packOptions(c Copy) Copy {
	if c.Purpose == pluginapi.PurposeApplication && (c.DedupID != "" || len(c.Options) > 0) {
		c.Carry, _ = json.Marshal(packedOptions{c.DedupID, c.Options}) // strings and bytes always encode
	}
	return c
}

func unpackOptions(c Copy) Copy {
	if c.Purpose != pluginapi.PurposeApplication || len(c.Carry) == 0 {
		return c
	}
	var p packedOptions
	if json.Unmarshal(c.Carry, &p) == nil && (p.DedupID != "" || len(p.Options) > 0) {
		c.Carry, c.DedupID, c.Options = nil, p.DedupID, p.Options
	}
	return c
}
