// SPDX-License-Identifier: Apache-2.0

package lockfile

// Origin says where one build of a plugin came from. At most one of URL, Package and File is set.
type Origin struct {
	URL    string `json:"url,omitempty"`    // without credentials or a query
	File   string `json:"file,omitempty"`   // the name of a local file, without its directory
	SHA256 string `json:"sha256,omitempty"` // of the download or the file, which may be an archive

	Package string `json:"package,omitempty"` // PACKAGE@VERSION, built with -trimpath and without cgo
	Go      string `json:"go,omitempty"`      // the version of Go that built it
	// The remaining fields only explain why a new build differs. They are never passed to go.
	ModuleSum string `json:"module_sum,omitempty"`
	Settings  string `json:"settings,omitempty"`
}

// Remote reports whether another machine can fetch the build.
func (o Origin) Remote() bool { return o.URL != "" || o.Package != "" }

// Or returns o, unless only fallback is remote or known.
func (o Origin) Or(fallback Origin) Origin {
	if o == (Origin{}) || !o.Remote() && fallback.Remote() {
		return fallback
	}
	return o
}
