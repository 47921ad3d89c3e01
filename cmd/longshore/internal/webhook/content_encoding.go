// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"slices"
	"strings"
)

// EncodingHeader is the message header that names a payload's compression.
const EncodingHeader = "content-encoding"

var compressionNames = []string{"gzip", "x-gzip", "deflate", "zlib", "br", "zstd", "compress", "x-compress", "snappy", "lz4", "bzip2", "xz"}

// Compressions returns the compressions in a value of [EncodingHeader] as an HTTP list, or "" if it has none.
// AMQP clients also put a charset there, as in "utf-8" or "gzip:UTF-8", which web servers would refuse.
func Compressions(encoding string) string {
	names := strings.FieldsFunc(strings.ToLower(encoding), func(r rune) bool { return r == ',' || r == ':' || r == ' ' })
	names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(compressionNames, name) })
	return strings.Join(names, ", ")
}
