// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// maxSourceBytes limits the cached texts of schemas.
const maxSourceBytes = 16 << 20

// loader fetches and parses the schemas of received messages. It caches their texts, which are much
// smaller than parsed schemas, so that a schema can be parsed again while the registry is down.
type loader struct {
	client  *client
	local   localSchemas
	context string // the registry context, such as ":.staging:", or "" for the default one
	sources *cache[schemaID, source]
	unknown unknownIDs
	parsing sync.Mutex // allows one parse at a time, which bounds the memory used for parsing
}

func newLoader(c *client, local localSchemas, subjectTemplate string) *loader {
	l := &loader{client: c, local: local, context: contextOf(subjectTemplate), unknown: unknownIDs{since: make(map[schemaID]time.Time)}}
	l.sources = newCache(maxSourceBytes, l.source)
	return l
}

func (l *loader) schema(ctx context.Context, id schemaID) (_ schema, size int, err error) {
	src, err := l.sources.get(ctx, id)
	if err != nil {
		return nil, 0, err
	}
	l.parsing.Lock()
	defer l.parsing.Unlock()
	return parse(src, l.local)
}

func (l *loader) source(ctx context.Context, id schemaID) (_ source, size int, err error) {
	raw, err := l.fetch(ctx, id)
	if raw.Type != sr.TypeAvro {
		raw.References = nil // only Avro needs the referenced schemas to decode
	}
	var src source
	if err == nil {
		src, err = fetchSource(ctx, l.client, raw)
	}
	switch {
	case !notFound(err):
		return src, src.size, err
	case id == schemaID{}:
		return src, 0, errors.New("the ID is unknown to the registry, and may be the first half of an eight-byte ID of Apicurio; " +
			"have the producer write Confluent's format")
	case l.unknown.mayBeNew(id):
		return src, 0, unavailable(fmt.Errorf("it does not know the schema yet, and has %v to learn it", unknownWait))
	case raw.Schema.Schema == "":
		return src, 0, errors.New("the ID is unknown to the registry; check that the producer uses the same registry and context")
	default:
		return src, 0, err // the schema exists, but one of its references does not
	}
}

func (l *loader) fetch(ctx context.Context, id schemaID) (sr.SubjectSchema, error) {
	number, guid := id.split()
	switch {
	case guid != "":
		return l.client.byGUID(ctx, guid, l.context)
	case uint32(number) > math.MaxInt32:
		// A registry may refuse such a number with a plain 404, which would count as an outage forever.
		return sr.SubjectSchema{}, errors.New("the ID is out of range; produce the payload with a schema registry serializer")
	case strings.Contains(l.context, "{"):
		return sr.SubjectSchema{}, errors.New("each context has its own IDs, and WithSubject names several; consume with a Registry for one context")
	default:
		return l.client.byID(ctx, number, l.context)
	}
}
