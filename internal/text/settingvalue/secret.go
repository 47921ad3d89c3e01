// SPDX-License-Identifier: Apache-2.0

package settingvalue

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/internal/text/charset"
)

// DecodeSecret returns the secret in a file's content, without a byte order mark or final blank
// lines. It converts UTF-16 with a byte order mark, which PowerShell writes, to UTF-8. Other bytes stay as they
// are, because a password may be binary. An error's text, such as "is empty", is meant to follow the file's name.
func DecodeSecret(data []byte) ([]byte, error) {
	data, err := charset.DecodeMarked(data)
	if err != nil {
		return nil, fmt.Errorf("cannot be decoded: %w", err)
	}
	data = trimBlankLines(data)
	if len(data) == 0 {
		return nil, errors.New("is empty")
	}
	return data, nil
}

// trimBlankLines removes the final line break and any blank lines after it. It keeps spaces
// before that line break, because a password may end with them.
func trimBlankLines(data []byte) []byte {
	end := len(bytes.TrimRight(data, " \t\r\n"))
	if i := bytes.IndexAny(data[end:], "\r\n"); i >= 0 {
		return data[:end+i]
	}
	return data
}
