// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// Source is somewhere to install plugins from.
type Source struct {
	upgrade string // the argument that plugin upgrade reinstalls from, without credentials
	fetch   fetcher
}

// A fetcher puts candidate executables, and nothing else, into an empty directory. It returns the origin of
// a file or download. A Go build returns no origin, because the executable records how it was built.
type fetcher func(ctx context.Context, dir string, progress io.Writer) (lockfile.Origin, error)

// Resolver turns install arguments into sources.
type Resolver struct {
	Client *http.Client

	// The remaining fields are the places to look for bundled transports, in search order.
	ExecutableDir string
	Checkout      string // the clone that this program was built in
	Release       string // this program's published version, or "" for a development build
}

// Resolve interprets a short name, Go package, path or URL. checksum is the SHA-256 of
// a file or download, or "".
func (r Resolver) Resolve(arg, checksum string) (Source, error) {
	sum, err := hex.DecodeString(strings.TrimPrefix(checksum, "sha256:"))
	if checksum != "" && (err != nil || len(sum) != sha256.Size) {
		return Source{}, errors.New("--sha256 must be 64 hexadecimal digits")
	}
	if isURL(arg) {
		return r.remote(arg, sum)
	}
	name, version, versioned := strings.Cut(arg, "@")
	dir, bundled := process.Bundled(name)
	domain, _, nested := strings.Cut(name, "/")
	info, statErr := os.Stat(arg)
	local := statErr == nil && !bundled // a file named mqtt must not shadow the bundled transport
	path, err := filepath.Abs(arg)
	switch {
	case err != nil:
		return Source{}, err
	case local && info.Mode().IsRegular():
		return Source{path, localFile(path, sum)}, nil
	case local && !info.IsDir():
		return Source{}, fmt.Errorf("%q is not a regular file or a directory", arg)
	case !local && !bundled && process.ValidName(name):
		return Source{}, fmt.Errorf("unknown transport %q: use one of %s, or give a Go package, path or URL", name, process.BundledNames)
	case !local && !bundled && (!nested || strings.Index(domain, ".") < 1):
		return Source{}, statErr
	case checksum != "":
		return Source{}, errors.New("--sha256 applies only to files and URLs")
	case local:
		return Source{path, goInstall{workDir: path, pkg: "."}.fetch}, nil
	case versioned && version == "":
		return Source{}, errors.New("the version after @ is missing")
	case bundled && versioned:
		return Source{name + "@latest", reproducibleBuild(process.Module + "/" + dir + "@" + version)}, nil
	case bundled:
		return r.bundled(name, dir)
	case !versioned:
		arg += "@latest"
	}
	return Source{name + "@latest", thirdPartyBuild(arg)}, nil
}

// bundled returns the source of a bundled transport at this program's version.
func (r Resolver) bundled(name, dir string) (Source, error) {
	if path, ok := findFile(r.ExecutableDir, handshake.FileName(name)); ok {
		return Source{name, localFile(path, nil)}, nil
	}
	if path, ok := findFile(r.Checkout, dir); ok {
		return Source{name, checkoutBuild(path)}, nil
	}
	if r.Release == "" {
		return Source{}, fmt.Errorf("this development build cannot find its clone: install %s@VERSION or CLONE/%s", name, dir)
	}
	return Source{name, reproducibleBuild(process.Module + "/" + dir + "@" + r.Release)}, nil
}

func (r Resolver) remote(arg string, sum []byte) (Source, error) {
	u, err := parseHTTPS(arg)
	switch {
	case err != nil:
		return Source{}, fmt.Errorf("%w; for a git repository, give its Go package path or a clone's directory", err)
	case len(sum) == 0:
		return Source{}, errors.New("a download needs --sha256; for a git repository, give its Go package path without https://")
	}
	return Source{publicURL(u), download(r.Client, u, sum)}, nil
}

func isURL(arg string) bool { return strings.Contains(arg, "://") }

func findFile(dir, name string) (string, bool) {
	path := filepath.Join(dir, name)
	_, err := os.Stat(path)
	return path, filepath.IsAbs(dir) && err == nil
}
