// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"context"
	"encoding/json"
	"errors"
)

// Source is what a journal records about an endpoint or a subscription, so that a tool knows where
// else messages wait. It has no credentials. Anyone who can write to the journal can forge it, so a
// tool must not start a program or dial an address from it.
type Source struct {
	Endpoint     string `json:"-"`
	Subscription string `json:"-"` // empty for the endpoint itself

	Transport  string `json:"transport"`
	Searchable bool   `json:"searchable,omitempty"` // the transport can list its queues
	Store      string `json:"store,omitempty"`      // see pluginapi.QueueLister

	Group   string `json:"group,omitempty"`
	Inbox   bool   `json:"inbox,omitempty"`
	KeyFunc bool   `json:"key_func,omitempty"` // only the service can compute a message's key
}

// ErrNoSources means that a journal's schema is too old to record sources.
var ErrNoSources = errors.New(`the journal's schema is too old to record queues: run "longshore journal migrate"`)

// Sources is the record of a built-in journal.
type Sources interface {
	// Record stores a host's sources. A shared journal also keeps those of the service's other programs,
	// and of an endpoint's earlier transports.
	Record(ctx context.Context, all []Source) error
	// List returns the sources by endpoint, each endpoint before its subscriptions.
	List(ctx context.Context) ([]Source, error)
}

// Details returns the stored form of the fields other than the names.
func (s *Source) Details() []byte {
	b, _ := json.Marshal(s) // strings and booleans always encode
	return b
}

// DecodeSource reverses Details. A damaged record counts as a queue that must be searched.
func DecodeSource(endpoint, subscription string, details []byte) Source {
	s := Source{Endpoint: endpoint, Subscription: subscription}
	if json.Unmarshal(details, &s) != nil {
		s.Searchable = true
	}
	return s
}
