// SPDX-License-Identifier: Apache-2.0

package secret

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestATokenIsTrimmedAndAPasswordIsNot(t *testing.T) {
	for content, password := range map[string]string{
		"a b \r\n":                           "a b ",
		"\ufeff\n\ta b\u00a0":                "\n\ta b\u00a0",
		"\xff\xfea\x00 \x00b\x00 \x00\n\x00": "a b ",
	} {
		for value, path := range map[core.Secret]string{{}: filetest.Temp(t, "secret", content), core.NewSecret(password): ""} {
			if got, err := Token(value, "token_file", path); got != "a b" || err != nil {
				t.Errorf("%q, path %q: got the token %q, %v, want \"a b\"", content, path, got, err)
			}
			if got, err := Password(value, "password_file", path); got != password || err != nil {
				t.Errorf("%q, path %q: got the password %q, %v, want %q", content, path, got, err, password)
			}
		}
	}
}

func TestABlankTokenFileIsRefused(t *testing.T) {
	_, err := Token(core.Secret{}, "token_file", filetest.Temp(t, "secret", " \r\n"))
	if err == nil || !strings.Contains(err.Error(), "only white space") {
		t.Errorf("got %v, want an error that names the white space", err)
	}
}
