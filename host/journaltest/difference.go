// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"bytes"
	"fmt"
	"reflect"
	"time"

	"github.com/longshore-go/longshore/host/localretry"
)

// maxValueBytes limits the length of a value in a failure message, because some values
// are megabytes long.
const maxValueBytes = 600

// difference describes the first difference between two values, or returns "". Times
// count as equal if they differ by less than a second. Nil and empty slices and maps
// count as equal, except for []byte, because transports distinguish a nil payload from
// an empty one.
func difference[T any](got, want T) string {
	return differenceAt("", reflect.ValueOf(&got).Elem(), reflect.ValueOf(&want).Elem())
}

func differenceAt(path string, got, want reflect.Value) string {
	var same bool
	g, w := got.Interface(), want.Interface()
	switch {
	case got.Type() == reflect.TypeFor[time.Time]():
		same = g.(time.Time).Sub(w.(time.Time)).Abs() < time.Second
	case got.Type() == reflect.TypeFor[[]byte]():
		same = bytes.Equal(got.Bytes(), want.Bytes()) && got.IsNil() == want.IsNil()
	case got.Type() == reflect.TypeFor[*[]localretry.Wait]() && !got.IsNil() && !want.IsNil():
		return differenceAt(path, got.Elem(), want.Elem())
	case got.Kind() == reflect.Struct:
		for i := range got.NumField() {
			if d := differenceAt(path+"."+got.Type().Field(i).Name, got.Field(i), want.Field(i)); d != "" {
				return d
			}
		}
		return ""
	case got.Kind() == reflect.Slice && got.Len() == want.Len() && got.Type().Elem().Kind() == reflect.Struct:
		for i := range got.Len() {
			if d := differenceAt(fmt.Sprintf("%s[%d]", path, i), got.Index(i), want.Index(i)); d != "" {
				return d
			}
		}
		return ""
	case got.Kind() == reflect.Slice || got.Kind() == reflect.Map:
		same = got.Len()+want.Len() == 0 || reflect.DeepEqual(g, w)
	default:
		same = reflect.DeepEqual(g, w)
	}
	if same {
		return ""
	}
	if path != "" {
		path += ": "
	}
	return fmt.Sprintf("%sgot %s, want %s", path, formatValue(got.Interface()), formatValue(want.Interface()))
}

func formatValue(v any) string {
	var text string
	switch v := v.(type) {
	case string, []string:
		text = fmt.Sprintf("%q", v)
	case []byte:
		if v == nil {
			return "nil"
		}
		text = fmt.Sprintf("%q", v)
	case map[string]int:
		text = fmt.Sprintf("%#v", v)
	default:
		text = fmt.Sprintf("%q", fmt.Sprintf("%+v", v)) // %q escapes unprintable bytes
		text = text[1 : len(text)-1]
	}
	if len(text) > maxValueBytes {
		text = text[:maxValueBytes/2] + " … " + text[len(text)-maxValueBytes/2:]
		if r := reflect.ValueOf(v); r.Kind() == reflect.String || r.Kind() == reflect.Slice || r.Kind() == reflect.Map {
			text += fmt.Sprintf(" (length %d)", r.Len())
		}
	}
	return text
}
