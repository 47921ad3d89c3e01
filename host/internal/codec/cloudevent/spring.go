// SPDX-License-Identifier: Apache-2.0

package cloudevent

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
)

// Spring Kafka writes a header as JSON unless its value is a Java string. With the setting encodeStrings,
// it encodes strings too. A separate header lists each header's Java class.
const (
	headerSpringTypes = "spring_json_header_types"
	javaString        = "java.lang.String"
)

var javaTimes = []string{"java.time.Instant", "java.time.OffsetDateTime", "java.time.ZonedDateTime", "java.util.Date"}

// Unquote returns the contents of a JSON string, or any other value unchanged. Use it for a header
// that cannot start with a quote unless Spring has written it.
func Unquote(value string) string {
	if !strings.HasPrefix(value, `"`) {
		return value
	}
	unquoted, _ := text([]byte(value))
	return unquoted
}

// springEncoding says which of a message's headers hold JSON. The zero value means none.
type springEncoding struct {
	classes map[string]string // the Java class of each header
	all     bool
}

func springEncodingOf(hs core.Headers, style headerStyle) springEncoding {
	s := springEncoding{classes: springClasses(hs)}
	for _, h := range hs {
		if len(h.Value) > 0 && h.Value[0] == '"' {
			// Plain values of these attributes never start with a quote. A bridge may have dropped the class list.
			name := style.attribute(h.Name)
			s.all = s.all || name == "specversion" || name == "time" && s.classes[h.Name] == ""
		}
	}
	return s
}

func springClasses(hs core.Headers) map[string]string {
	list, ok := hs.Get(headerSpringTypes)
	if !ok {
		return nil
	}
	var classes map[string]string
	if json.Unmarshal(list, &classes) != nil {
		return nil
	}
	return classes
}

// value returns the attribute in a header.
func (s springEncoding) value(h core.Header) string {
	value, class := string(h.Value), s.classes[h.Name]
	if !s.all && (class == "" || class == javaString) {
		return value
	}
	if t, ok := jacksonTime(value); ok && slices.Contains(javaTimes, class) {
		return t.UTC().Format(time.RFC3339Nano)
	}
	return Unquote(value)
}

// jacksonTime parses a time as Jackson 2 writes it: seconds with nine decimals, or milliseconds.
func jacksonTime(value string) (time.Time, bool) {
	whole, decimals, inSeconds := strings.Cut(value, ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	if err != nil || strings.HasPrefix(whole, "-") {
		return time.Time{}, false
	}
	if !inSeconds {
		return time.UnixMilli(n), true
	}
	nanoseconds, err := strconv.ParseUint(decimals, 10, 32)
	return time.Unix(n, int64(nanoseconds)), err == nil && len(decimals) == 9
}

// markAttributesAsStrings updates Spring's list of classes in hs, whose attributes are about to be
// written as plain text. A Spring consumer would otherwise parse them as JSON.
func markAttributesAsStrings(hs core.Headers, style headerStyle) {
	classes := springClasses(hs)
	if classes == nil {
		return
	}
	for header := range classes {
		if style.attribute(header) != "" {
			classes[header] = javaString
		}
	}
	list, _ := json.Marshal(classes) // a map of strings always encodes
	for i := range hs {
		if strings.EqualFold(hs[i].Name, headerSpringTypes) {
			hs[i].Value = list
		}
	}
}
