// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// maxMessageDepth limits the nesting of message declarations, and so the length of a payload's message index.
const maxMessageDepth = 32

var (
	errMessageIndex = errors.New("the payload's message index selects no message of the protobuf schema; check its producer")
	errMessageDepth = fmt.Errorf("the protobuf schema nests more than %d messages; declare some at the top level", maxMessageDepth)
)

// protoScope is a protobuf file or message. Only names are kept, because generated types can
// decode every version of their message. A payload's message index is a path through the scopes.
type protoScope struct {
	fullName string
	messages []*protoScope
	size     int // the estimated memory use, in bytes
}

// parseProtobuf reads a .proto file, or the base64 descriptor that some registries return.
func parseProtobuf(text string) (*protoScope, error) {
	var file descriptorpb.FileDescriptorProto
	serialized, err := base64.StdEncoding.DecodeString(text)
	if err == nil {
		err = proto.Unmarshal(serialized, &file)
	} else {
		err = parseProtoText(text, &file)
	}
	if err != nil {
		return nil, fmt.Errorf("parse the protobuf schema: %w", err)
	}
	return newProtoScope(file.GetPackage(), file.GetMessageType(), 0)
}

func parseProtoText(text string, into *descriptorpb.FileDescriptorProto) error {
	if err := weighProtobuf(text); err != nil {
		return err
	}
	file, err := parser.Parse("schema", strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return err
	}
	for _, decl := range file.Decls {
		if p, ok := decl.(*ast.PackageNode); ok {
			into.Package = new(string(p.Name.AsIdentifier()))
		}
	}
	into.MessageType = declaredMessages(file.Decls)
	return nil
}

func declaredMessages[N ast.Node](decls []N) []*descriptorpb.DescriptorProto {
	var messages []*descriptorpb.DescriptorProto
	for _, decl := range decls {
		if m, ok := any(decl).(*ast.MessageNode); ok {
			messages = append(messages, &descriptorpb.DescriptorProto{Name: &m.Name.Val, NestedType: declaredMessages(m.Decls)})
		}
	}
	return messages
}

func newProtoScope(name string, messages []*descriptorpb.DescriptorProto, depth int) (*protoScope, error) {
	if depth > maxMessageDepth {
		return nil, errMessageDepth
	}
	if len(name) > maxNameBytes {
		return nil, fmt.Errorf("the protobuf schema has a name of more than %d bytes; shorten it", maxNameBytes)
	}
	const overhead = 80
	s := &protoScope{fullName: name, size: len(name) + overhead}
	for _, m := range messages {
		inner, err := newProtoScope(qualify(name, m.GetName()), m.GetNestedType(), depth+1)
		if err != nil {
			return nil, err
		}
		s.messages = append(s.messages, inner)
		s.size += inner.size
		if s.size > maxParsedBytes {
			return nil, errTooHeavy
		}
	}
	return s, nil
}

func (s *protoScope) record(body []byte) (record, []byte, error) {
	index, data, err := header.DecodeIndex(body, maxMessageDepth)
	if err != nil {
		return nil, nil, errMessageIndex
	}
	for _, i := range index {
		if i < 0 || i >= len(s.messages) {
			return nil, nil, errMessageIndex
		}
		s = s.messages[i]
	}
	return s, data, nil
}

func (s *protoScope) name() string { return s.fullName }

func (s *protoScope) decode(data []byte, v any) error {
	m, ok := v.(proto.Message)
	if !ok {
		return fmt.Errorf("%T is not a protobuf message; use the generated type of %q", v, s.fullName)
	}
	if want := string(proto.MessageName(m)); want != s.fullName {
		return wrongRecord(s.fullName, want)
	}
	return proto.Unmarshal(data, m)
}

// encoder returns an encoder for the named message, or errNoMatch.
func (s *protoScope) encoder(id int, name string) (encoder, error) {
	index := s.index(name)
	if index == nil {
		return nil, errNoMatch
	}
	return func(v any) ([]byte, error) {
		return proto.MarshalOptions{}.MarshalAppend(frame(id, index), v.(proto.Message))
	}, nil
}

func (s *protoScope) index(name string) []int {
	for i, m := range s.messages {
		if m.fullName == name {
			return []int{i}
		}
		if rest := m.index(name); rest != nil {
			return append([]int{i}, rest...)
		}
	}
	return nil
}
