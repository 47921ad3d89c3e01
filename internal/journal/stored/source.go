// SPDX-License-Identifier: Apache-2.0

package stored

// Source describes an endpoint or a subscription, so that a tool knows where else messages wait.
// It has no credentials. Anyone who can write to the journal can forge it, so a tool must not start
// a program or dial an address from it.
type Source struct {
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription,omitempty"` // the subscription's name; empty if this Source describes the endpoint itself

	Transport  string `json:"transport"`
	Searchable bool   `json:"searchable,omitempty"` // the transport can list its queues
	Store      string `json:"store,omitempty"`      // identifies where the broker stores its queues; see pluginapi.QueueLister
	Unmovable  string `json:"unmovable,omitempty"`  // why a move could lose messages of this source, and the fix

	Group        string `json:"group,omitempty"`
	GroupUnknown bool   `json:"group_unknown,omitempty"` // the plugin is too old to report the group
	Address      string `json:"address,omitempty"`       // the destination of the subscription's retry copies
	Temporary    bool   `json:"temporary,omitempty"`     // the broker keeps no messages while the service is down
	SharedQueue  bool   `json:"shared_queue,omitempty"`  // all services that read this name compete for its messages
	Inbox        bool   `json:"inbox,omitempty"`
	KeyFunc      bool   `json:"key_func,omitempty"` // only the service can compute a message's key
}

// SameBroker reports whether s and other may be on the same broker. An unknown store matches any store.
// Addresses are ignored, because one broker can have many.
func (s *Source) SameBroker(other *Source) bool {
	return s.Transport == other.Transport && (s.Store == other.Store || s.Store == "" || other.Store == "")
}
