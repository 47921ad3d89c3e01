// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
)

var errNoReason = errors.New("the transport gave no reason")

// PublishError reports that a publish was not confirmed.
type PublishError struct {
	To        core.Destination
	Purpose   uint8       // a transportpb.Purpose
	Type      string      // Publish.Type
	MaybeSent bool        // the receipt was inconclusive
	Fault     *core.Fault // may be nil
	Down      bool        // the endpoint was down
}

// Error names the destination and the reason.
func (e *PublishError) Error() string {
	what := "not sent"
	if e.MaybeSent {
		what = "perhaps sent"
	}
	return fmt.Sprintf("publish to %s: %s: %s", e.To, what, e.Text())
}

// Reason returns the cause. It is never nil.
func (e *PublishError) Reason() error {
	switch {
	case e.Down:
		return publish.ErrDown
	case e.Fault != nil:
		return e.Fault
	default:
		return errNoReason
	}
}

// Text returns the reason without the plugin's own "publish to NAME" prefix.
func (e *PublishError) Text() string {
	text := e.Reason().Error()
	for _, name := range []string{strconv.Quote(e.To.Name), e.To.Name} {
		if rest, ok := strings.CutPrefix(text, "publish to "+name+": "); ok {
			return rest
		}
	}
	return text
}

// Unwrap returns the reason and the fault.
func (e *PublishError) Unwrap() []error {
	if e.Down && e.Fault != nil {
		return []error{publish.ErrDown, e.Fault}
	}
	return []error{e.Reason()}
}
