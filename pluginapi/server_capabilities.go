// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/longshore-go/longshore/core"
)

// Limits on what a transport may declare. They are far above real needs, and keep a
// faulty transport from exhausting the host's memory.
const (
	maxProfiles     = 256
	maxAddressBytes = 64 << 10
)

func checkProfileCount(subject, path string, n int) *core.Fault {
	if n <= maxProfiles {
		return nil
	}
	return contractFault(subject, path, fmt.Sprintf("has %d entries, the limit is %d", n, maxProfiles), "list each set once")
}

// checkCapabilities returns a fault that blames the transport if c is invalid or its
// address is too long.
func checkCapabilities(subject, path string, c core.Capabilities) *core.Fault {
	if n := len(c.Address); n > maxAddressBytes {
		return contractFault(subject, path+".address", fmt.Sprintf("has %d bytes, the limit is %d", n, maxAddressBytes), "use a shorter name")
	}
	err := c.Valid()
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*core.CapabilityError](err); ok {
		return contractFault(subject, path+"."+snakeCase(e.Field), e.Reason, e.Fix)
	}
	return contractFault(subject, path, err.Error(), "see core.Capabilities.Valid")
}

func snakeCase(name string) string {
	var b strings.Builder
	for i, r := range name {
		if unicode.IsUpper(r) && i > 0 {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}

// widerField returns the first field in which c claims more than the upper bound
// allows, or "" if there is none. Set exactAddress if the bound is a profile from
// Inspect: an address in c must then equal the bound's. Otherwise the bound is one of
// [Spec.Ceilings], where any non-empty address allows every address.
func widerField(c, bound core.Capabilities, exactAddress bool) string {
	if !exactAddress && bound.Address != "" {
		bound.Address = c.Address
	}
	return snakeCase(c.Wider(bound))
}

// widerThanAll reports whether c fits within none of the bounds. If so, it also returns
// the field in which c exceeds the first bound, or "" if there are no bounds.
func widerThanAll(c core.Capabilities, bounds []core.Capabilities, exactAddress bool) (field string, exceedsAll bool) {
	for i := range bounds {
		f := widerField(c, bounds[i], exactAddress)
		if f == "" {
			return "", false
		}
		if field == "" {
			field = f
		}
	}
	return field, true
}

// widerPublishingField returns the first field in which p exceeds bound, or "" if there
// is none.
func widerPublishingField(p, bound core.Publishing) string {
	switch {
	case p.Confirms > bound.Confirms:
		return "confirms"
	case p.Retains > bound.Retains:
		return "retains"
	case p.MaxDelay > bound.MaxDelay:
		return "max_delay"
	case p.Dedups && !bound.Dedups:
		return "dedups"
	case p.Repeats && !bound.Repeats:
		return "repeats"
	case p.HeaderOrder && !bound.HeaderOrder:
		return "header_order"
	case p.Compresses && !bound.Compresses:
		return "compresses"
	case !includesHeaderMode(bound.Headers, p.Headers):
		return "headers"
	case bound.MaxBytes != 0 && (p.MaxBytes == 0 || p.MaxBytes > bound.MaxBytes):
		return "max_bytes"
	case bound.MaxHeaders != 0 && (p.MaxHeaders == 0 || p.MaxHeaders > bound.MaxHeaders):
		return "max_headers"
	}
	return ""
}

// includesHeaderMode reports whether a destination may use the given header mode when the
// transport's Spec declares bound. Declaring native binary headers allows every mode. Enveloped
// headers also carry any bytes, but rank lower because they change the payload.
func includesHeaderMode(bound, mode core.HeaderMode) bool {
	switch mode {
	case core.HeadersNone:
		return true
	case core.HeadersNativeText, core.HeadersEnveloped:
		return bound == mode || bound == core.HeadersNativeBytes
	default:
		return bound == mode
	}
}
