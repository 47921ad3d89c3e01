// SPDX-License-Identifier: Apache-2.0

package config

import "reflect"

// Settings holds transport settings read from a separate file. The transport validates
// them.
type Settings struct {
	Values map[string]any // JSON values; never nil

	name      string
	positions map[string]Position
}

// LoadSettings reads a YAML or JSON settings file and expands references such as
// ${env:NAME}. If the file is readable but invalid, the error is an *Error.
func LoadSettings(path string, lookup func(string) (string, bool)) (*Settings, error) {
	text, err := read(path, "settings file")
	if err != nil {
		return nil, err
	}
	return ParseSettings(path, text, lookup)
}

// ParseSettings is like LoadSettings, for a file's content. name is the file name to
// use in errors.
func ParseSettings(name string, text []byte, lookup func(string) (string, bool)) (*Settings, error) {
	s := &Settings{name: name}
	d, err := decode(name, text, variables{lookup: lookup}, reflect.ValueOf(&s.Values).Elem(), "use a mapping, or {} for none", "merge them into one document")
	if err != nil {
		return nil, err
	}
	if len(d.problems) > 0 {
		return nil, d.toError(name)
	}
	if s.Values == nil { // the document is null
		s.Values = map[string]any{}
	}
	s.positions = d.positions
	return s, nil
}

// Problem formats a transport's error about the field at path, with the field's
// position. If the file omits the field, it uses the position of the nearest parent.
func (s *Settings) Problem(path, message, fix string) string {
	return Problem{Position: (&File{positions: s.positions}).At(path), Path: path, Message: message, Fix: fix}.Format(s.name)
}
