// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

const (
	// maxSchemaBytes limits the text of a schema and its references.
	maxSchemaBytes = 1 << 20
	// maxReferences limits a schema's direct and indirect references, and so the requests needed to fetch it.
	maxReferences = 100
)

var errTooLarge = fmt.Errorf("the schema is larger than the limit of %d bytes; split it, or handle []byte", maxSchemaBytes)

// source holds the text of a schema and of every schema that it refers to.
type source struct {
	format     sr.SchemaType
	text       string
	references []reference // in dependency order
	size       int
}

type reference struct{ name, text string }

func fetchSource(ctx context.Context, c *client, raw sr.SubjectSchema) (source, error) {
	src := source{format: raw.Type, text: raw.Schema.Schema, size: len(raw.Schema.Schema)}
	err := src.follow(ctx, c, raw, make(map[sr.SchemaReference]bool))
	return src, err
}

func (s *source) follow(ctx context.Context, c *client, from sr.SubjectSchema, seen map[sr.SchemaReference]bool) error {
	for _, ref := range from.References {
		if contextOf(ref.Subject) == "" {
			ref.Subject = contextOf(from.Subject) + ref.Subject
		}
		if seen[ref] {
			continue
		}
		seen[ref] = true
		if len(seen) > maxReferences {
			return fmt.Errorf("the schema has more than %d references; merge some of them", maxReferences)
		}
		// Old messages still need a version that was soft-deleted.
		target, err := c.byVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
		if err != nil {
			return fmt.Errorf("follow the reference to version %d of subject %.200q: %w", ref.Version, ref.Subject, err)
		}
		s.size += len(target.Schema.Schema)
		if s.size > maxSchemaBytes {
			return errTooLarge
		}
		if err := s.follow(ctx, c, target, seen); err != nil {
			return err
		}
		s.references = append(s.references, reference{ref.Name, target.Schema.Schema})
	}
	return nil
}

// contextOf returns the start of a subject that names its context, such as ":.staging:", or "".
func contextOf(subject string) string {
	name, _, ok := strings.Cut(strings.TrimPrefix(subject, ":."), ":")
	if !ok || !strings.HasPrefix(subject, ":.") {
		return ""
	}
	return ":." + name + ":"
}
