// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxVersions limits how many of a subject's versions are searched for a type.
const maxVersions = 100

var errNoMatch = errors.New("no registered schema matches")

// encoder encodes a value as a complete payload, including the schema ID.
type encoder func(v any) ([]byte, error)

// publication holds everything that determines which schema a value is published under.
type publication struct {
	topic, contentType string
	goType             reflect.Type
	message            protoreflect.MessageDescriptor // nil unless goType is a protobuf message
}

// subjects finds the registered schema of each publication.
type subjects struct {
	client       *client
	local        localSchemas
	template     string
	autoRegister bool
}

func (s subjects) encoder(ctx context.Context, p publication) (_ encoder, size int, err error) {
	name, own, err := s.describe(p)
	if err != nil {
		return nil, 0, err
	}
	if name == "" && strings.Contains(s.template, "{record}") {
		return nil, 0, fmt.Errorf("the subject %q needs a record name; give %v a schema with a name or title in WithSchema", s.template, p.goType)
	}
	subject := expandSubject(s.template, p.topic, name)
	e, size, err := s.find(ctx, subject, p, own)
	if notFound(err) || errors.Is(err, errNoMatch) {
		fix := "register its schema, or use AutoRegister"
		if own.Schema == "" && own.Type != sr.TypeProtobuf {
			fix = "register a schema with the type's name, or give its schema in WithSchema"
		}
		return nil, 0, fmt.Errorf("subject %q has no %v schema for %v; %s", subject, own.Type, p.goType, fix)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("subject %q: %w", subject, err)
	}
	return e, size, nil
}

// describe returns the record name and the schema of p's type, as far as they are known without
// the registry. The schema's Type is always set.
func (s subjects) describe(p publication) (string, sr.Schema, error) {
	switch p.contentType {
	case Avro:
		if own := s.local.avro.records[p.goType]; own != nil {
			return own.name(), sr.Schema{Type: sr.TypeAvro, Schema: own.schema.String()}, nil
		}
		return "", sr.Schema{Type: sr.TypeAvro}, nil
	case JSON:
		if own := s.local.json[p.goType]; own != nil {
			return own.title, sr.Schema{Type: sr.TypeJSON, Schema: own.text}, nil
		}
		return "", sr.Schema{Type: sr.TypeJSON}, nil
	case Protobuf:
		if p.message == nil {
			return "", sr.Schema{}, fmt.Errorf("%v is not a protobuf message; publish a pointer to a generated type", p.goType)
		}
		return string(p.message.FullName()), sr.Schema{Type: sr.TypeProtobuf}, nil
	default:
		return "", sr.Schema{}, fmt.Errorf("invalid content type %q; use schemaregistry.Avro, Protobuf or JSON", p.contentType)
	}
}

func (s subjects) find(ctx context.Context, subject string, p publication, own sr.Schema) (_ encoder, size int, err error) {
	if s.autoRegister && own.Type == sr.TypeProtobuf {
		own, err = protoImports{s.client, contextOf(subject), make(map[string]int)}.schema(ctx, p.message.ParentFile())
		if err != nil {
			return nil, 0, err
		}
	}
	if own.Schema == "" {
		return s.search(ctx, subject, p, own.Type)
	}
	lookup := s.client.lookup
	if s.autoRegister {
		lookup = s.client.register
	}
	found, err := lookup(ctx, subject, own)
	if notFound(err) {
		// The same schema may be registered with other white space, with references, or in a union.
		return s.search(ctx, subject, p, own.Type)
	}
	if err != nil {
		return nil, 0, err
	}
	return s.build(ctx, found, p)
}

// search returns an encoder for the subject's newest version that contains the record for p's Go type.
func (s subjects) search(ctx context.Context, subject string, p publication, format sr.SchemaType) (_ encoder, size int, err error) {
	versions, err := s.client.versions(ctx, subject)
	if err != nil {
		return nil, 0, err
	}
	for _, version := range versions[:min(len(versions), maxVersions)] {
		found, err := s.client.byVersion(ctx, subject, version)
		if err != nil {
			return nil, 0, err
		}
		if found.Type != format {
			continue
		}
		if own := s.local.json[p.goType]; format == sr.TypeJSON && own != nil && !sameJSON(own.text, found.Schema.Schema) {
			continue
		}
		e, size, err := s.build(ctx, found, p)
		if !errors.Is(err, errNoMatch) {
			return e, size, err
		}
	}
	return nil, 0, errNoMatch
}

func (s subjects) build(ctx context.Context, found sr.SubjectSchema, p publication) (_ encoder, size int, err error) {
	if p.contentType == Protobuf {
		file, err := parseProtobuf(found.Schema.Schema)
		if err != nil {
			return nil, 0, err
		}
		e, err := file.encoder(found.ID, string(p.message.FullName()))
		return e, 0, err // the size is 0, because the encoder does not keep the parsed file
	}
	src, err := fetchSource(ctx, s.client, found)
	if err != nil {
		return nil, 0, err
	}
	if p.contentType == JSON {
		e, err := jsonEncoder(found.ID, src)
		return e, src.size, err
	}
	parsed, err := parseWriterAvro(src, s.local.avro)
	if err != nil {
		return nil, 0, err
	}
	e, err := parsed.encoder(found.ID, p.goType, s.local.avro.records[p.goType])
	return e, parsed.size, err
}

func expandSubject(template, topic, record string) string {
	return strings.NewReplacer("{topic}", topic, "{record}", record).Replace(template)
}
