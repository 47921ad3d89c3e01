// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const preamble = `Third-party notices

The programs in this archive contain the software below. To get the source code
of a module, run: go mod download MODULE@VERSION
The source code of Go is at https://go.dev/dl/.
`

var (
	licenseFile = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying)([-_.].*)?$`)
	// noticeFile matches notice files, and the names that Eclipse projects give their
	// license texts.
	noticeFile = regexp.MustCompile(`(?i)^(notice|copyright|patents|e[dp]l-v\d+)([-_.].*)?$`)
)

// listedPackage is a package in the output of go list -json.
type listedPackage struct {
	Dir, ImportPath string
	Standard        bool
	Module          struct {
		Path, Version, Dir string
		Main               bool
	}
}

// component is a module, or Go itself.
type component struct {
	root string
	// dirs are searched for licenses. They are the directories of the linked packages
	// and their parents, because copied code may have its own license.
	dirs map[string]bool
}

// notices returns the license and notice texts for the packages that go list printed.
func notices(list io.Reader) ([]byte, error) {
	components, err := readComponents(list)
	if err != nil {
		return nil, err
	}
	out := bytes.NewBufferString(preamble)
	printed := map[string]string{} // maps each printed text to its title
	for _, name := range slices.Sorted(maps.Keys(components)) {
		files, err := components[name].legalFiles()
		if err != nil {
			return nil, fmt.Errorf("collect the notices of %s: %w", name, err)
		}
		for _, file := range files {
			content, err := os.ReadFile(filepath.Join(components[name].root, file))
			if err != nil {
				return nil, err
			}
			title, text := name+": "+file, strings.TrimRight(string(content), "\r\n")
			if first, ok := printed[text]; ok {
				text = "The same text as " + first + ", above."
			} else {
				printed[text] = title
			}
			fmt.Fprintf(out, "\n%s\n%s\n\n%s\n", strings.Repeat("=", 80), title, text)
		}
	}
	return out.Bytes(), nil
}

func readComponents(list io.Reader) (map[string]component, error) {
	components := map[string]component{}
	for decoder := json.NewDecoder(list); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		name, root := p.Module.Path+"@"+p.Module.Version, p.Module.Dir
		if p.Module.Main {
			continue
		} else if p.Standard {
			name, root = "Go", strings.TrimSuffix(p.Dir, "/src/"+p.ImportPath) // go list's Root is wrong for vendored packages
		}
		dir, err := filepath.Rel(root, p.Dir)
		if err != nil {
			return nil, fmt.Errorf("find the files of %s: %w; build with -mod=mod", name, err)
		}
		if _, ok := components[name]; !ok {
			components[name] = component{root, map[string]bool{".": true}}
			if p.Standard && filepath.Base(root) == "libexec" { // Homebrew keeps Go's license in the parent directory
				components[name].dirs[".."] = true
			}
		}
		for ; dir != "."; dir = filepath.Dir(dir) {
			components[name].dirs[dir] = true
		}
	}
	return components, nil
}

// legalFiles returns the component's license and notice files, relative to its root. It
// fails if no license covers the whole component.
func (c component) legalFiles() (files []string, err error) {
	licensed := false
	for _, dir := range slices.Sorted(maps.Keys(c.dirs)) {
		entries, err := os.ReadDir(filepath.Join(c.root, dir))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			isLicense := licenseFile.MatchString(e.Name())
			if !e.IsDir() && filepath.Ext(e.Name()) != ".go" && (isLicense || noticeFile.MatchString(e.Name())) {
				files = append(files, filepath.Join(dir, e.Name()))
				licensed = licensed || isLicense && (dir == "." || dir == "..")
			}
		}
	}
	if !licensed {
		return nil, fmt.Errorf("%s has no license file; use a version that has one", c.root)
	}
	return files, nil
}
