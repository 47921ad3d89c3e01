// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/avro"
)

// maxEmptyValues limits the values in a record, and in those nested in it, that take no bytes.
// Records that each hold the next one twice could otherwise make billions from an empty payload.
const maxEmptyValues = 64

// avroShapes holds the shapes of a schema's named types.
type avroShapes map[string]avroShape

type avroShape struct {
	takesBytes  bool
	emptyValues int
}

// measure refuses a type whose decoded values can grow while their payloads do not.
func (named avroShapes) measure(n *avro.SchemaNode, namespace string) (avroShape, error) {
	plain, empty := avroShape{takesBytes: true}, avroShape{emptyValues: 1}
	switch n.Type {
	case "null":
		return empty, nil
	case "boolean", "int", "long", "float", "double", "bytes", "string":
		return plain, nil
	case "record", "error":
		return named.measureRecord(n)
	case "enum", "fixed":
		shape := plain
		if n.Type == "fixed" && n.Size == 0 {
			shape = empty
		}
		named[qualify(n.Namespace, n.Name)] = shape
		return shape, nil
	case "array":
		item, err := named.measure(n.Items, namespace)
		if err == nil && !item.takesBytes {
			err = errors.New("the Avro schema has an array whose items take no bytes; give them a field")
		}
		return plain, err
	case "map":
		_, err := named.measure(n.Values, namespace)
		return plain, err
	}
	if n.Branches == nil {
		return named.lookup(n.Type, namespace)
	}
	for i := range n.Branches {
		if _, err := named.measure(&n.Branches[i], namespace); err != nil {
			return plain, err
		}
	}
	return plain, nil
}

func (named avroShapes) measureRecord(n *avro.SchemaNode) (avroShape, error) {
	name := qualify(n.Namespace, n.Name)
	namespace := name[:max(strings.LastIndex(name, "."), 0)]
	named[name] = avroShape{takesBytes: true} // as a record that contains itself must
	var shape avroShape
	for i := range n.Fields {
		field, err := named.measure(&n.Fields[i].Type, namespace)
		if err != nil {
			return shape, err
		}
		shape.takesBytes = shape.takesBytes || field.takesBytes
		shape.emptyValues += field.emptyValues
	}
	if !shape.takesBytes {
		shape.emptyValues++
	}
	if shape.emptyValues > maxEmptyValues {
		return shape, fmt.Errorf("the Avro record %.200q has more than %d values that take no bytes; remove some", name, maxEmptyValues)
	}
	named[name] = shape
	return shape, nil
}

func (named avroShapes) lookup(name, namespace string) (avroShape, error) {
	for _, candidate := range []string{qualify(namespace, name), name} {
		if shape, ok := named[candidate]; ok {
			return shape, nil
		}
	}
	return avroShape{}, fmt.Errorf("the Avro type %.200q is used before its definition; define it at its first use", name)
}
