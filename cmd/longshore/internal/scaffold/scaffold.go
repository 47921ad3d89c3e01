// SPDX-License-Identifier: Apache-2.0

// Package scaffold generates the Go module for a new transport. The generated plugin
// builds and passes the conformance suite without changes.
//
// [Module.Files] renders the embedded templates, and [Module.Write] saves them.
package scaffold

import (
	"bytes"
	"embed"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"text/template"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// Longshore is longshore's module path.
const Longshore = "github.com/longshore-go/longshore"

// Module describes the module to generate.
type Module struct {
	Name    string // the transport's name
	Dir     string // the output directory; defaults to Program()
	Path    string // the module path; defaults to "example.com/" + Program()
	Version string // the longshore version to require; if empty, go mod tidy picks the latest
	Replace string // an optional longshore checkout to build against
}

// Program returns the name of the plugin's executable.
func (m Module) Program() string { return handshake.FilePrefix + m.Name }

// WithDefaults returns m with Dir and Path set to their defaults if they are empty.
func (m Module) WithDefaults() Module {
	if m.Dir == "" {
		m.Dir = m.Program()
	}
	if m.Path == "" {
		m.Path = "example.com/" + m.Program()
	}
	return m
}

// File is one file of the module.
type File struct {
	Name string // slash-separated path within the module
	Text []byte
}

//go:embed all:template
var templates embed.FS

const (
	templateDir    = "template"
	templateSuffix = ".tmpl" // keeps Go files from being compiled here
)

// Files renders the module's files, sorted by name. An invalid field of m returns an
// *ArgumentError.
func (m Module) Files() ([]File, error) {
	m = m.WithDefaults()
	replace, err := m.check()
	if err != nil {
		return nil, err
	}
	m.Replace = replace
	if m.Replace != "" && m.Version == "" {
		m.Version = "v0.0.0" // a placeholder; the replace directive overrides it
	}
	var files []File
	err = fs.WalkDir(templates, templateDir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := m.render(name)
		if err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
		files = append(files, File{Name: strings.TrimSuffix(strings.TrimPrefix(name, templateDir+"/"), templateSuffix), Text: text})
		return nil
	})
	return files, err
}

// render executes one template. The delimiters are [[ and ]], because the generated
// files contain curly braces.
func (m Module) render(name string) ([]byte, error) {
	text, err := templates.ReadFile(name)
	if err != nil {
		return nil, err
	}
	t, err := template.New(path.Base(name)).Delims("[[", "]]").Parse(string(text))
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = t.Execute(&out, m)
	return out.Bytes(), err
}
