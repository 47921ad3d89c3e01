// SPDX-License-Identifier: Apache-2.0

// Package secret reads the passwords and tokens that users give in a setting or in a file.
package secret

import (
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/credential"
)

// Password returns the content of the file at path, or value if path is empty. The setting argument names
// the option that holds the path. Spaces around the password are kept, because they may be part of it.
func Password(value core.Secret, setting, path string) (string, error) {
	if path == "" {
		return value.Reveal(), nil
	}
	content, err := credential.ReadFile(setting, path)
	return string(content), err
}

// Token is like [Password] for a token or a client secret, and removes the white space around it.
func Token(value core.Secret, setting, path string) (string, error) {
	text, err := Password(value, setting, path)
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(text)
	if token == "" && path != "" {
		return "", &core.Fault{Code: core.FaultInvalid, Message: "load credentials", Diagnostics: []core.Diagnostic{{
			Path: setting, Message: path + " holds only white space", Fix: "write the secret to it",
		}}}
	}
	return token, nil
}

// Trim is like [Token], for a secret that cannot be given as a file.
func Trim(value core.Secret) core.Secret {
	return core.NewSecret(strings.TrimSpace(value.Reveal()))
}
