// SPDX-License-Identifier: Apache-2.0

package lockfile

import "cmp"

// Origin says where one build of a plugin came from. At most one of URL, Package and File is set.
type Origin struct {
	URL    string `json:"url,omitempty"`    // without credentials or a query
	File   string `json:"file,omitempty"`   // the name of a local file, without its directory
	SHA256 string `json:"sha256,omitempty"` // checksum of the download or file, which may be an archive

	Package string `json:"package,omitempty"` // the published PACKAGE@VERSION
	Go      string `json:"go,omitempty"`      // the version of Go that built it, with -trimpath and without cgo
	// The remaining fields only explain why a new build differs. They are never passed to go.
	ModuleSum string `json:"module_sum,omitempty"`
	Settings  string `json:"settings,omitempty"`
}

// Remote reports whether another machine can fetch the build.
func (o Origin) Remote() bool { return o.URL != "" || o.Package != "" }

// Or merges two origins of the same build. It returns the first that is remote. If both are local, it
// fills the empty fields of o from fallback.
func (o Origin) Or(fallback Origin) Origin {
	switch {
	case o.Remote():
		return o
	case fallback.Remote():
		return fallback
	}
	return Origin{
		File:     cmp.Or(o.File, fallback.File),
		SHA256:   cmp.Or(o.SHA256, fallback.SHA256),
		Go:       cmp.Or(o.Go, fallback.Go),
		Settings: cmp.Or(o.Settings, fallback.Settings),
	}
}
