// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"encoding/json"
	"fmt"
	"strings"
	"text/scanner"
)

// A parsed schema can take hundreds of times the memory of its text, so its size is estimated first.
const (
	// maxParsedBytes limits one parsed schema.
	maxParsedBytes = 48 << 20
	// maxCachedBytes limits the parsed schemas in a cache. A full cache adds almost three times this to the process.
	maxCachedBytes = 36 << 20
	// maxNameBytes limits a name, because each nested type's full name repeats the enclosing names.
	maxNameBytes = 512
	// maxAvroDepth limits nested JSON objects and arrays, whose cost is quadratic. Each record takes three levels.
	maxAvroDepth = 300
	// maxProtoDepth limits nested brackets. It leaves room for options within maxMessageDepth messages.
	maxProtoDepth = 2 * maxMessageDepth
)

// The approximate memory, in bytes, that the libraries need for each part of a schema.
const (
	avroBracketBytes = 2500
	avroTokenBytes   = 100
	protoTokenBytes  = 200
)

var errTooHeavy = fmt.Errorf("the parsed schema would take more than %d MiB; split it, or handle []byte", maxParsedBytes>>20)

// weighAvro adds an Avro schema's estimated memory use to *total. It leaves syntax errors to the parser.
func weighAvro(text string, total *int) error {
	*total += 2 * len(text)
	tokens := json.NewDecoder(strings.NewReader(text))
	tokens.UseNumber()
	var previous json.Token
	for depth := 0; *total <= maxParsedBytes; {
		token, err := tokens.Token()
		if err != nil {
			return nil //nolint:nilerr // see above
		}
		*total += avroTokenBytes
		switch token {
		case json.Delim('{'), json.Delim('['):
			*total += avroBracketBytes
			depth++
		case json.Delim('}'), json.Delim(']'):
			depth--
		}
		if depth > maxAvroDepth {
			return fmt.Errorf("the Avro schema nests more than %d levels of JSON; flatten it", maxAvroDepth)
		}
		if name, _ := token.(string); len(name) > maxNameBytes && (previous == "name" || previous == "namespace") {
			return fmt.Errorf("the Avro schema has a name of more than %d bytes; shorten it", maxNameBytes)
		}
		previous = token
	}
	return errTooHeavy
}

// weighProtobuf refuses a .proto file that would take too much memory to parse.
func weighProtobuf(text string) error {
	var tokens scanner.Scanner
	tokens.Init(strings.NewReader(text))
	tokens.Mode &^= scanner.SkipComments | scanner.ScanRawStrings
	tokens.Error = func(*scanner.Scanner, string) {} // ignore errors: this Go scanner is used only to count tokens
	depth := 0
	for range maxParsedBytes / protoTokenBytes {
		switch tokens.Scan() {
		case scanner.EOF:
			return nil
		case '{', '<', '[':
			depth++
		case '}', '>', ']':
			depth--
		}
		if depth > maxProtoDepth {
			return errMessageDepth
		}
	}
	return errTooHeavy
}
