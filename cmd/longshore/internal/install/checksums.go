// SPDX-License-Identifier: Apache-2.0

package install

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxChecksumFile limits the size of a checksum file. It allows about ten thousand lines.
const maxChecksumFile = 1 << 20

// checksumLines matches the line formats of sha256sum: "SUM  NAME", "SUM *NAME", and the BSD format of --tag.
var checksumLines = []*regexp.Regexp{
	regexp.MustCompile(`^(?P<sum>[[:xdigit:]]{64})[ \t]+\*?(?P<name>.+)$`),
	regexp.MustCompile(`^SHA256 \((?P<name>.+)\) = (?P<sum>[[:xdigit:]]{64})$`),
}

// listedFile is a line of a checksum file.
type listedFile struct {
	name string // the file's path, relative to the checksum file's directory
	sum  []byte
}

// parseChecksums reads a file such as SHA256SUMS, and returns each name once. It ignores empty lines
// and comments.
func parseChecksums(r io.Reader) ([]listedFile, error) {
	// PowerShell writes UTF-16 with a byte order mark.
	decoded := transform.NewReader(r, unicode.BOMOverride(transform.Nop))
	text, err := io.ReadAll(io.LimitReader(decoded, maxChecksumFile+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxChecksumFile {
		return nil, errors.New("it is larger than 1 MiB; give the release's checksum file")
	}
	var files []listedFile
	sums := map[string][]byte{}
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		f, err := parseChecksumLine(line)
		switch earlier, repeated := sums[f.name]; {
		case err != nil:
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		case !repeated:
			sums[f.name] = f.sum
			files = append(files, f)
		case !bytes.Equal(earlier, f.sum):
			return nil, fmt.Errorf("line %d: %q already has another checksum; remove the wrong line", i+1, f.name)
		}
	}
	return files, nil
}

func parseChecksumLine(line string) (listedFile, error) {
	for _, form := range checksumLines {
		match := form.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		name := path.Clean(match[form.SubexpIndex("name")])
		if !filepath.IsLocal(name) || strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) }) {
			return listedFile{}, fmt.Errorf("%.80q is not a file in the checksum file's directory; list plain file names", name)
		}
		sum, err := hex.DecodeString(match[form.SubexpIndex("sum")])
		return listedFile{name, sum}, err
	}
	return listedFile{}, fmt.Errorf("%.80q is not a SHA-256 and a file name; give a file that sha256sum has written", line)
}
