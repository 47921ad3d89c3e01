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

// maxNameLength keeps plugin file names well below every file system's limit.
const maxNameLength = 64

// ValidName reports whether a transport name is safe to use in a file name.
func ValidName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyz0123456789"
	return name != "" && len(name) <= maxNameLength &&
		strings.Trim(name, letters+"-_") == "" && strings.ContainsAny(name[:1], letters)
}

const (
	originPath   = "PATH"
	reasonAbsent = "no such file"
)

// Candidate is a path that Locate tried and rejected.
type Candidate struct {
	Origin string // where the directory was configured, such as PATH
	Path   string // empty if the origin provides no directory
	Reason string // why it was rejected
}

// LocateError reports that no plugin of the given name was found.
type LocateError struct {
	Name             string
	Candidates       []Candidate // in search order
	Installed        []string    // names of the other transports that are installed
	onlyLocked       bool        // VersionsDir has a build, which only a lock file can select
	builtByGoCommand bool        // go run or go test built this program
}

// Error lists the searched locations and the fix.
func (e *LocateError) Error() string {
	return fmt.Sprintf("locate plugin %s: %s; %s", e.Name, e.describeCandidates(), e.Fix())
}

// describeCandidates lists the searched directories, grouped by origin and reason. PATH
// directories without the file are only counted, because there are many.
func (e *LocateError) describeCandidates() string {
	var groups []string
	absent := 0
	for i := range e.Candidates {
		if e.Candidates[i].absentFromPath() {
			absent++
		}
	}
	for i := 0; i < len(e.Candidates); {
		p := e.Candidates[i]
		if p.absentFromPath() {
			if absent > 0 {
				groups = append(groups, fmt.Sprintf("%s (%s): %s", p.Origin, countDirs(absent), p.Reason))
			}
			absent = 0
			i++
			continue
		}
		var named []string
		for ; i < len(e.Candidates) && e.Candidates[i].Origin == p.Origin && e.Candidates[i].Reason == p.Reason; i++ {
			if e.Candidates[i].Path != "" {
				named = append(named, filepath.Dir(e.Candidates[i].Path))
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

// absentFromPath reports whether the candidate is in a PATH directory and does not
// exist.
func (c *Candidate) absentFromPath() bool { return c.Origin == originPath && c.Reason == reasonAbsent }

func countDirs(n int) string {
	if n == 1 {
		return "1 directory"
	}
	return fmt.Sprintf("%d directories", n)
}

// Fix tells the user how to install the plugin.
func (e *LocateError) Fix() string {
	pkg, source := "MODULE/"+handshake.FilePrefix+e.Name, "MODULE|PATH"
	if dir, ok := Bundled(e.Name); ok {
		pkg, source = Module+"/"+dir, e.Name
	}
	install := "longshore plugin install " + source
	if e.builtByGoCommand {
		// Unlike go get -tool, this command keeps the version that go.mod already
		// requires, and works with an unpublished clone.
		install = "go mod edit -tool " + pkg + " && go mod tidy"
	}
	if e.onlyLocked {
		return "it is installed only for locked services, as by plugin sync; use a service with its lock file, or run: " + install
	}
	fix := fmt.Sprintf("put %s in one of these directories, or run: %s", handshake.FileName(e.Name), install)
	if len(e.Installed) > 0 {
		fix = fmt.Sprintf("use an installed transport (%s), or %s", strings.Join(e.Installed, ", "), fix)
	}
	return fix
}

// Module is longshore's module path.
const Module = "github.com/longshore-go/longshore"

// BundledNames lists the transports in [Module].
const BundledNames = "file, kafka, mqtt, nats, pipe, postgres, pulsar, rabbitmq, sqs, zmq"

// Bundled returns the directory of a transport's main package within [Module].
func Bundled(name string) (dir string, ok bool) {
	return "plugins/" + name + "/" + handshake.FilePrefix + name, slices.Contains(strings.Split(BundledNames, ", "), name)
}

// DataDir returns the directory of the user's installed plugins, or "" if neither
// XDG_DATA_HOME nor HOME is set. On Windows, LOCALAPPDATA replaces HOME.
func DataDir() string {
	if data := os.Getenv("XDG_DATA_HOME"); data != "" {
		return filepath.Join(data, "longshore", "plugins")
	}
	if home := os.Getenv(HomeVariable); home != "" {
		return filepath.Join(userDataDir(home), "longshore", "plugins")
	}
	return ""
}

// SearchDir is a directory that is searched for plugins.
type SearchDir struct {
	Origin string // where the directory was configured, such as PATH
	Path   string // empty if the origin provides no directory
	Reason string // why Path is empty
}

// Locate returns the absolute path of a transport's plugin, without executing anything.
// If path is set, Locate checks only its file name. Otherwise it returns the first
// usable file in LONGSHORE_PLUGIN_DIR, the executable's directory,
// $XDG_DATA_HOME/longshore/plugins or PATH.
//
// An error is a *StartError. It wraps a *LocateError if the search found nothing.
func Locate(name, path string) (string, error) {
	if !ValidName(name) {
		return "", &StartError{
			Name: name, Stage: StageLocate,
			Reason: fmt.Sprintf("%q is not a valid transport name", name),
			Fix:    "use lower-case letters, digits, - and _",
		}
	}
	file := handshake.FileName(name)
	if path != "" {
		return checkExplicitPath(name, file, path)
	}
	notFound := &LocateError{Name: name, builtByGoCommand: builtByGoCommand()}
	for _, f := range SearchDirs() {
		if f.Path == "" {
			notFound.Candidates = append(notFound.Candidates, Candidate{Origin: f.Origin, Reason: f.Reason})
			continue
		}
		candidate := filepath.Join(f.Path, file)
		problem := checkExecutable(candidate)
		if problem == nil {
			return candidate, nil
		}
		notFound.Candidates = append(notFound.Candidates, Candidate{Origin: f.Origin, Path: candidate, Reason: problem.reason})
	}
	notFound.Installed, notFound.onlyLocked = installedNames(), hasStoredBuild(name)
	return "", &StartError{Name: name, Stage: StageLocate, Reason: "not found: " + notFound.describeCandidates(), Fix: notFound.Fix(), Err: notFound}
}

func installedNames() []string {
	const maxNames = 10
	var all []string
	for _, i := range List() {
		if !i.Hidden && len(all) < maxNames {
			all = append(all, i.Name)
		}
	}
	slices.Sort(all)
	return all
}

// checkExplicitPath checks a path that the user gave.
func checkExplicitPath(name, file, path string) (string, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return "", &StartError{
			Name: name, Path: path, Stage: StageLocate, Err: err,
			Reason: "cannot determine the working directory", Fix: "give an absolute path",
		}
	}
	// The suffix is optional, so that one service file works on every system.
	if found, ok := handshake.TransportName(filepath.Base(abs)); !ok || found != name {
		return "", &StartError{
			Name: name, Path: abs, Stage: StageLocate,
			Reason: fmt.Sprintf("the file must be named %s", file),
			Fix:    "rename it, or make a symbolic link of that name",
		}
	}
	return filepath.Join(filepath.Dir(abs), file), nil
}

// SearchDirs returns the directories to search for plugins, in order.
func SearchDirs() []SearchDir {
	var list []SearchDir
	add := func(origin, path, missing string) {
		switch {
		case path == "":
			list = append(list, SearchDir{Origin: origin, Reason: missing})
		case !filepath.IsAbs(path):
			list = append(list, SearchDir{Origin: origin, Reason: "is not an absolute path"})
		default:
			list = append(list, SearchDir{Origin: origin, Path: path})
		}
	}
	add(handshake.EnvPluginDir, os.Getenv(handshake.EnvPluginDir), "is not set")

	executable, err := os.Executable()
	if err != nil {
		add("beside the executable", "", "cannot determine the executable's path")
	} else {
		add("beside the executable", filepath.Dir(executable), "")
	}

	add("XDG_DATA_HOME", DataDir(), "neither it nor "+HomeVariable+" is set")

	// Skip empty and relative entries. They refer to the working directory, which may
	// hold untrusted files.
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

// Installed is a plugin in one of the search directories.
type Installed struct {
	Name   string
	Path   string
	Origin string
	Hidden bool // another file of this name is found first
}

// List returns the plugins in all search directories, in search order. It executes
// nothing.
func List() []Installed {
	var found []Installed
	seen := map[string]bool{}    // transport names found so far
	visited := map[string]bool{} // directories already read; one can be listed twice
	for _, f := range SearchDirs() {
		if f.Path == "" || visited[f.Path] {
			continue
		}
		visited[f.Path] = true
		entries, err := os.ReadDir(f.Path)
		if err != nil {
			continue // skip a missing or unreadable directory
		}
		for _, e := range entries {
			name, ok := handshake.TransportName(e.Name())
			path := filepath.Join(f.Path, e.Name())
			if !ok || !ValidName(name) || e.Name() != handshake.FileName(name) || checkExecutable(path) != nil {
				continue
			}
			found = append(found, Installed{Name: name, Path: path, Origin: f.Origin, Hidden: seen[name]})
			seen[name] = true
		}
	}
	return found
}

func diagnoseStat(path string, err error) *startProblem {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if target, e := os.Readlink(path); e == nil {
			return &startProblem{reason: fmt.Sprintf("broken symbolic link to %s", target), fix: "reinstall the plugin"}
		}
		return &startProblem{reason: reasonAbsent, fix: "check the path, or install the plugin"}
	case errors.Is(err, fs.ErrPermission):
		return &startProblem{reason: "permission denied on a parent directory", fix: "change the directory's permissions"}
	default:
		return &startProblem{reason: errorText(err), fix: "check the path"}
	}
}

// errorText returns the text of a system error without its path, which the surrounding
// error already names.
func errorText(err error) string {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err.Error()
	}
	return err.Error()
}
