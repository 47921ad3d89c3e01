// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// protoImports registers the files that a protobuf file imports. Each has its path as its
// subject, as with Confluent's serializers.
type protoImports struct {
	client   *client
	context  string         // the registry context of the importing file's subject, or ""
	versions map[string]int // the registered version of each imported file, by path
}

// schema registers the imports of file, and returns its schema with references to them.
func (p protoImports) schema(ctx context.Context, file protoreflect.FileDescriptor) (sr.Schema, error) {
	serialized, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(file))
	if err != nil {
		return sr.Schema{}, err
	}
	s := sr.Schema{Type: sr.TypeProtobuf, Schema: base64.StdEncoding.EncodeToString(serialized)}
	for i := range file.Imports().Len() {
		imported := file.Imports().Get(i)
		path := imported.Path()
		if builtIn(path) {
			continue
		}
		if err := p.register(ctx, imported.FileDescriptor); err != nil {
			return sr.Schema{}, fmt.Errorf("register the import %q: %w", path, err)
		}
		s.References = append(s.References, sr.SchemaReference{Name: path, Subject: path, Version: p.versions[path]})
	}
	return s, nil
}

func (p protoImports) register(ctx context.Context, file protoreflect.FileDescriptor) error {
	if _, done := p.versions[file.Path()]; done {
		return nil
	}
	s, err := p.schema(ctx, file)
	if err != nil {
		return err
	}
	found, err := p.client.register(ctx, p.context+file.Path(), s)
	p.versions[file.Path()] = found.Version
	return err
}

// builtIn reports whether registries already include a .proto file, so that importing it needs no reference.
func builtIn(path string) bool {
	return strings.HasPrefix(path, "google/protobuf/") || strings.HasPrefix(path, "google/type/") || strings.HasPrefix(path, "confluent/")
}
