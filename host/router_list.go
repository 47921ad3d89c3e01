// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"regexp"
	"strings"
)

// argumentAssembly matches the assembly name in a .NET type argument: ", Shop" in List`1[[Shop.Sale, Shop]].
var argumentAssembly = regexp.MustCompile(`, [^\[\]]*`)

// listedTypes returns the items of a JSON array or a list with semicolons. Any other text is one item.
func listedTypes(text string) (types []string) {
	if strings.HasPrefix(text, "[") && json.Unmarshal([]byte(text), &types) == nil {
		return types
	}
	types = nil
	for item := range strings.SplitSeq(text, ";") {
		item = strings.TrimSpace(item)
		if name, _, _ := strings.Cut(item, ","); strings.Contains(name, "=") { // this item is a parameter, as in "order; v=2"
			return []string{text}
		}
		types = append(types, item)
	}
	return types
}

// spellings returns the names under which a listed type can have a handler, most specific first. A
// handler's name for a .NET type may omit the assembly, whose version changes with each release.
func spellings(listed string) [3]string {
	arguments := strings.LastIndexByte(listed, ']') + 1
	name := listed
	if assembly := strings.Index(listed[arguments:], ", "); assembly >= 0 {
		name = listed[:arguments+assembly]
	}
	if arguments == 0 {
		return [3]string{listed, name, name}
	}
	return [3]string{listed, name, argumentAssembly.ReplaceAllString(name, "")}
}
