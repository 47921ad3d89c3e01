// SPDX-License-Identifier: Apache-2.0

package process

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// nameLimit keeps file names of plugins far below every file system's limit.
const nameLimit = 64

// ValidName says that a transport's name can stand in a file name.
func ValidName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyz0123456789"
	return name != "" && len(name) <= nameLimit &&
		strings.Trim(name, letters+"-_") == "" && strings.ContainsAny(name[:1], letters)
}

const (
	originPath   = "PATH"
	reasonAbsent = "no such file"
)

// Place is one file that was looked at.
type Place struct {
	Origin string // why it was looked at
	Path   string // "" = the origin lists no directories
	Reason string // why it is not the plugin
}

// LocateError says that no plugin of that name was found.
type LocateError struct {
	Name      string
	Places    []Place  // in the order looked at
	Installed []string // the transports that are there instead
	underGo   bool     // go run or go test built this program
}

// Error names every place looked at, and the fix.
func (e *LocateError) Error() string {
	return fmt.Sprintf("locate plugin %s: %s; %s", e.Name, e.looked(), e.Fix())
}

// looked names the places; folders of one origin with one reason stand together.
// Those of PATH that have no such file are many and tell nothing: they are
// counted.
func (e *LocateError) looked() string {
	var groups []string
	absent := 0
	for i := range e.Places {
		if e.Places[i].counted() {
			absent++
		}
	}
	for i := 0; i < len(e.Places); {
		p := e.Places[i]
		if p.counted() {
			if absent > 0 {
				groups = append(groups, fmt.Sprintf("%s (%s): %s", p.Origin, folders(absent), p.Reason))
			}
			absent = 0
			i++
			continue
		}
		var named []string
		for ; i < len(e.Places) && e.Places[i].Origin == p.Origin && e.Places[i].Reason == p.Reason; i++ {
			if e.Places[i].Path != "" {
				named = append(named, filepath.Dir(e.Places[i].Path))
			}
		}
		where := p.Origin
		if len(named) > 0 {
			where += " (" + strings.Join(named, ", ") + ")"
		}
		groups = append(groups, where+": "+p.Reason)
	}
	return strings.Join(groups, "; ")
}

// counted reports whether a place is not worth its name.
func (p *Place) counted() bool { return p.Origin == originPath && p.Reason == reasonAbsent }

// folders says how many there are.
func folders(n int) string {
	if n == 1 {
		return "1 directory"
	}
	return fmt.Sprintf("%d directories", n)
}

// Fix says what to do.
func (e *LocateError) Fix() string {
	file := handshake.FilePrefix + e.Name
	pkg, source := "MODULE/"+file, "MODULE|PATH"
	if dir, ok := Bundled(e.Name); ok {
		pkg, source = Module+"/"+dir, e.Name
	}
	get := "longshore plugin install " + source
	if e.underGo {
		// Unlike go get -tool, this keeps the required version and works with an unpublished clone.
		get = "go mod edit -tool " + pkg + " && go mod tidy"
	}
	fix := fmt.Sprintf("put %s in one of these directories, or run: %s", file, get)
	if len(e.Installed) > 0 {
		fix = fmt.Sprintf("use an installed transport (%s), or %s", strings.Join(e.Installed, ", "), fix)
	}
	return fix
}

// Module is longshore's module path.
const Module = "github.com/longshore-go/longshore"

// BundledNames lists the transports in [Module].
const BundledNames = "file, mqtt, pipe, pulsar, zmq"

// Bundled returns the directory of a transport's main package within [Module].
func Bundled(name string) (dir string, ok bool) {
	return "plugins/" + name + "/" + handshake.FilePrefix + name, slices.Contains(strings.Split(BundledNames, ", "), name)
}

// DataDir returns the directory of the user's installed plugins, or "" without a home.
func DataDir() string {
	if data := os.Getenv("XDG_DATA_HOME"); data != "" {
		return filepath.Join(data, "longshore", "plugins")
	}
	if home := os.Getenv("HOME"); home != "" {
		return filepath.Join(home, ".local", "share", "longshore", "plugins")
	}
	return ""
}

// Folder is one place of the search for plugins.
type Folder struct {
	Origin string // why it is searched
	Path   string // "" = the origin lists no directories
	Reason string // why it does not
}

// Locate returns the absolute path of the plugin of transport name: path where
// it is not "", else the first usable file of the right name in
// LONGSHORE_PLUGIN_DIR, beside the executable, in
// $XDG_DATA_HOME/longshore/plugins, and on PATH. It executes nothing. Its error
// is a *StartError, which wraps a *LocateError where the search found nothing.
func Locate(name, path string) (string, error) {
	if !ValidName(name) {
		return "", &StartError{
			Name: name, Stage: StageLocate,
			Reason: fmt.Sprintf("%q is not a valid transport name", name),
			Fix:    "use lower-case letters, digits, - and _",
		}
	}
	file := handshake.FilePrefix + name
	if path != "" {
		return explicit(name, file, path)
	}
	failed := &LocateError{Name: name, underGo: underGo()}
	for _, f := range Folders() {
		if f.Path == "" {
			failed.Places = append(failed.Places, Place{Origin: f.Origin, Reason: f.Reason})
			continue
		}
		candidate := filepath.Join(f.Path, file)
		bad := examine(candidate)
		if bad == nil {
			return candidate, nil
		}
		failed.Places = append(failed.Places, Place{Origin: f.Origin, Path: candidate, Reason: bad.reason})
	}
	failed.Installed = names()
	return "", &StartError{Name: name, Stage: StageLocate, Reason: "not found: " + failed.looked(), Fix: failed.Fix(), Err: failed}
}

// names returns the transports that a search finds, so many as can be read.
func names() []string {
	const most = 10
	var all []string
	for _, i := range List() {
		if !i.Hidden && len(all) < most {
			all = append(all, i.Name)
		}
	}
	slices.Sort(all)
	return all
}

// explicit checks a path that the user gave.
func explicit(name, file, path string) (string, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return "", &StartError{
			Name: name, Path: path, Stage: StageLocate, Err: err,
			Reason: "cannot determine the working directory", Fix: "give an absolute path",
		}
	}
	if filepath.Base(abs) != file {
		return "", &StartError{
			Name: name, Path: abs, Stage: StageLocate,
			Reason: fmt.Sprintf("the file must be named %s", file),
			Fix:    "rename it, or make a symbolic link of that name",
		}
	}
	return abs, nil
}

// Folders returns the places of a search, in order.
func Folders() []Folder {
	var list []Folder
	add := func(origin, path, missing string) {
		switch {
		case path == "":
			list = append(list, Folder{Origin: origin, Reason: missing})
		case !filepath.IsAbs(path):
			list = append(list, Folder{Origin: origin, Reason: "is not an absolute path"})
		default:
			list = append(list, Folder{Origin: origin, Path: path})
		}
	}
	add(handshake.EnvPluginDir, os.Getenv(handshake.EnvPluginDir), "is not set")

	executable, err := os.Executable()
	if err != nil {
		add("beside the executable", "", "cannot determine the executable's path")
	} else {
		add("beside the executable", filepath.Dir(executable), "")
	}

	add("XDG_DATA_HOME", DataDir(), "neither it nor HOME is set")

	// An empty or relative entry would mean the working directory, which
	// anybody may have filled.
	var path []string
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if filepath.IsAbs(dir) && !slices.Contains(path, filepath.Clean(dir)) {
			path = append(path, filepath.Clean(dir))
			add(originPath, filepath.Clean(dir), "")
		}
	}
	if len(path) == 0 {
		add(originPath, "", "lists no directories")
	}
	return list
}

// Installed is a plugin that is found by its name.
type Installed struct {
	Name   string
	Path   string
	Origin string
	Hidden bool // another file of this name is found first
}

// List returns the plugins in all places of a search, in its order. It executes
// nothing.
func List() []Installed {
	var found []Installed
	seen := map[string]bool{}  // names
	again := map[string]bool{} // folders that two places name
	for _, f := range Folders() {
		if f.Path == "" || again[f.Path] {
			continue
		}
		again[f.Path] = true
		entries, err := os.ReadDir(f.Path)
		if err != nil {
			continue // a folder that is not there holds no plugin
		}
		for _, e := range entries {
			name, ok := strings.CutPrefix(e.Name(), handshake.FilePrefix)
			path := filepath.Join(f.Path, e.Name())
			if !ok || !ValidName(name) || examine(path) != nil {
				continue
			}
			found = append(found, Installed{Name: name, Path: path, Origin: f.Origin, Hidden: seen[name]})
			seen[name] = true
		}
	}
	return found
}

// missing says why a path leads to no file.
func missing(path string, err error) *fault {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if target, e := os.Readlink(path); e == nil {
			return &fault{reason: fmt.Sprintf("broken symbolic link to %s", target), fix: "reinstall the plugin"}
		}
		return &fault{reason: reasonAbsent, fix: "check the path, or install the plugin"}
	case errors.Is(err, fs.ErrPermission):
		return &fault{reason: "permission denied on a parent directory", fix: "change the directory's permissions"}
	default:
		return &fault{reason: cause(err), fix: "check the path"}
	}
}

// cause is an error of the system without the path, which stands in the error
// around it.
func cause(err error) string {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err.Error()
	}
	return err.Error()
}
