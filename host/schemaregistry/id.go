// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
)

const (
	// unknownWait is how long messages wait for an ID that the registry does not know. The replica
	// that answers may be behind the one that registered it.
	unknownWait = 5 * time.Second
	// unknownMemory is how long an unknown ID is remembered at least.
	unknownMemory = time.Hour
)

var (
	errNoID      = errors.New("the payload does not start with a schema ID; produce it with a schema registry serializer")
	errBadHeader = errors.New("the header " + schemacodec.IDHeader + " holds no schema ID; correct its producer, or remove it")
)

// schemaID is a numeric ID or a GUID as it is sent, padded with zeros.
type schemaID [17]byte

// unknownIDs records when the registry first reported each ID as unknown.
type unknownIDs struct {
	mu    sync.Mutex
	since map[schemaID]time.Time
}

// splitID returns the schema ID of m, and what follows it. A header takes precedence, as in
// Confluent's clients, because an Avro value can start like an ID.
func splitID(m *core.Message) (id schemaID, body []byte, err error) {
	value, _ := m.Headers.Get(schemacodec.IDHeader)
	if len(value) == 0 {
		if _, body, err = header.DecodeID(m.Payload); err != nil {
			return id, nil, errNoID
		}
		copy(id[:], m.Payload[:len(m.Payload)-len(body)])
		return id, body, nil
	}
	_, _, index, err := header.DecodeIDOrGUID(value)
	if err != nil {
		return id, nil, errBadHeader
	}
	copy(id[:], value[:len(value)-len(index)])
	if len(index) > 0 { // a protobuf message index follows the ID
		return id, slices.Concat(index, m.Payload), nil
	}
	return id, m.Payload, nil
}

// split returns either a number or a GUID.
func (id schemaID) split() (number int, guid string) {
	number, guid, _, _ = header.DecodeIDOrGUID(id[:]) // cannot fail, because splitID has validated the ID
	return number, guid
}

func (id schemaID) String() string {
	number, guid := id.split()
	if guid != "" {
		return "schema GUID " + guid
	}
	return fmt.Sprint("schema ID ", number)
}

// mayBeNew reports whether messages should keep waiting for id to be registered. It is false for new IDs
// while too many are unknown, because that suggests payloads in another format.
func (u *unknownIDs) mayBeNew(id schemaID) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if since, ok := u.since[id]; ok {
		return time.Since(since) < unknownWait
	}
	maps.DeleteFunc(u.since, func(_ schemaID, since time.Time) bool { return time.Since(since) > unknownMemory })
	if len(u.since) >= maxEntries {
		return false
	}
	u.since[id] = time.Now()
	return true
}
