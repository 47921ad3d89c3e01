// SPDX-License-Identifier: Apache-2.0

package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
)

// maxFileBytes is the file size limit in bytes. It is far larger than any real service file.
const maxFileBytes = 1 << 20

// Load reads and validates a service file. If the file is readable but invalid, the
// error is an *Error. lookup finds environment variables, as os.LookupEnv does.
func Load(path string, lookup func(string) (string, bool)) (*File, error) {
	text, err := read(path, "service file")
	if err != nil {
		return nil, err
	}
	return Parse(path, text, lookup)
}

// LoadForJournal is like Load, for commands that only open the journal. The file must
// have a journal section. Environment variables are expanded only in that section, so
// other secrets need not be set.
func LoadForJournal(path string, lookup func(string) (string, bool)) (*File, error) {
	text, err := read(path, "service file")
	if err != nil {
		return nil, err
	}
	f, err := parse(path, text, variables{lookup: lookup, pathPrefix: "journal."})
	if err == nil && f.Journal == nil {
		return nil, &Error{File: path, Problems: []Problem{{
			Position: Position{1, 1}, Message: "the service has no journal",
			Fix: "add journal: {path: retries.db} or journal: {postgres: URL, service: NAME}, and restart it",
		}}}
	}
	return f, err
}

// read reads a file of at most maxFileBytes bytes. kind describes it in errors, as in
// "service file".
func read(path, kind string) ([]byte, error) {
	f, err := os.Open(path)
	if e, ok := errors.AsType[*fs.PathError](err); ok && pgclient.MayHoldPassword(path) {
		e.Path = "a database address instead of a file"
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", kind, err)
	}
	defer func() { _ = f.Close() }() // a close error cannot affect data already read
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", kind, err)
	}
	if bytes.HasPrefix(text, []byte(sqliteMagic)) {
		return nil, &Error{File: path, Problems: []Problem{{
			Position: Position{1, 1}, Message: "this is a journal or another SQLite database", Fix: "pass the " + kind + " instead",
		}}}
	}
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("read %s: %s is larger than %d bytes; is it a %s?", kind, path, maxFileBytes, kind)
	}
	return text, nil
}

// readSecret returns a file's text in UTF-8, without a byte order mark or final line endings. Its
// errors omit the path, because a user may have written the secret itself in place of
// the path.
func readSecret(path string) (string, error) {
	text, err := read(path, "secret file")
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = fmt.Errorf("read secret file: %w", e.Err)
	}
	if err != nil {
		return "", err
	}
	secret, err := settingvalue.DecodeSecret(text)
	switch {
	case err != nil:
		return "", fmt.Errorf("the secret file %w", err)
	case !utf8.Valid(secret):
		return "", errors.New("the secret file is not UTF-8")
	case slices.Contains(secret, 0):
		return "", errors.New("the secret file has a zero byte, as UTF-16 without a byte order mark does; save it as UTF-8")
	}
	return string(secret), nil
}

// Parse is like Load, for a file's content. name is the file name to use in errors.
func Parse(name string, text []byte, lookup func(string) (string, bool)) (*File, error) {
	return parse(name, text, variables{lookup: lookup})
}

func parse(name string, text []byte, env variables) (*File, error) {
	file := &File{name: name}
	d, err := decode(name, text, env, reflect.ValueOf(file).Elem(), "add endpoints and subscriptions", "use one file per service")
	if err != nil {
		return nil, err
	}
	file.positions, file.warnings = d.positions, d.warnings
	for _, l := range d.lookalikes {
		file.warnings = append(file.warnings, l.Problem)
	}
	if !d.incomplete {
		undecoded := make(map[string]bool, len(d.problems))
		for _, p := range d.problems {
			undecoded[p.Path] = true
		}
		d.problems = append(d.problems, slices.DeleteFunc(check(file), func(p Problem) bool { return undecoded[p.Path] })...)
	}
	if len(d.problems) > 0 {
		return nil, d.toError(name)
	}
	return file, nil
}

// decode decodes a single YAML document into v. The returned decoder holds any
// problems. emptyFix and multiDocFix are the fixes to suggest for an empty file and for
// several documents.
func decode(name string, text []byte, env variables, v reflect.Value, emptyFix, multiDocFix string) (*decoder, error) {
	dec := yaml.NewDecoder(bytes.NewReader(text))
	var doc, more yaml.Node
	if err := dec.Decode(&doc); err != nil && !errors.Is(err, io.EOF) {
		return nil, syntaxError(name, text, err)
	}
	if doc.Kind == 0 {
		return nil, &Error{File: name, Problems: []Problem{{
			Position: Position{1, 1}, Message: "the file is empty", Fix: emptyFix,
		}}}
	}
	d := &decoder{env: env, positions: map[string]Position{}, secretValues: map[string]string{}, lookalikes: findLookalikes(text)}
	if v.Type() == reflect.TypeFor[File]() {
		d.findSecrets(doc.Content[0])
	}
	d.decodeValue(doc.Content[0], "", v, field{typ: v.Type()})
	for {
		switch err := dec.Decode(&more); {
		case errors.Is(err, io.EOF):
			return d, nil
		case err != nil:
			return nil, syntaxError(name, text, err)
		case !isNull(more.Content[0]):
			d.fail(&more, "", multiDocFix, "multiple YAML documents are not supported")
			return d, nil
		}
	}
}

// toError returns the problems as an *Error. If lookalike characters probably caused
// them, it reports those characters instead.
func (d *decoder) toError(name string) *Error {
	lines := make(map[int]bool, len(d.problems))
	for _, p := range d.problems {
		lines[p.Line] = true
	}
	problems := likelyCauses(d.lookalikes, func(line int) bool { return lines[line] })
	if problems == nil {
		problems = sorted(d.problems)
	}
	return &Error{File: name, Problems: problems, Unavailable: d.inputUnavailable}
}
