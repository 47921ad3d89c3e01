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
	// unknownMemory is the minimum time for which an unknown schema ID is remembered.
	unknownMemory = time.Hour
)

var (
	errNoID      = errors.New("the payload does not start with a schema ID; produce it with a schema registry serializer")
	errBadHeader = errors.New("the header " + schemacodec.IDHeader + " holds no schema ID; correct its producer, or remove it")
)

// schemaID holds the wire format of a numeric ID or a GUID, padded with zeros.
type schemaID [17]byte

// unknownIDs records when the registry first reported each ID as unknown.
type unknownIDs struct {
	mu    sync.Mutex
	since map[schemaID]time.Time
}

// splitID returns the schema ID of m, and the encoded value. An ID in a header takes precedence, as in
// Confluent's clients, because the first bytes of an Avro value can look like an ID prefix.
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

// split decodes id, which holds either a number or a GUID.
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

// mayBeNew reports whether messages should keep waiting for id to be registered. If too many IDs are already
// unknown, it returns false for further ones, because the payloads are then probably in another format.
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
