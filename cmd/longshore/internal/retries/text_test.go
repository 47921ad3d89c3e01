// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/app/letterfile"
)

func TestDetailViewsHideCredentials(t *testing.T) {
	c := letterfile.NewContent(core.Message{Headers: core.Headers{
		{Name: "Authorization", Value: []byte("hidden")}, {Name: core.EncodedHeader, Value: []byte("hidden")}, {Name: "tenant", Value: []byte("north")},
	}})
	for _, text := range []string{Letter{Letter: letterfile.Letter{Content: c, Original: &letterfile.Message{Content: c}}}.Text(), Detail{Content: c}.Text(time.Now())} {
		if strings.Contains(text, "hidden") || !strings.Contains(text, "tenant: north") {
			t.Error(text)
		}
	}
}
