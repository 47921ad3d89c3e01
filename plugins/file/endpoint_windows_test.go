// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
)

func TestConfigureRefusesNamesThatWindowsReserves(t *testing.T) {
	for path, fix := range map[string]string{
		`C:\data\10:30.ss`: "another name", `aux.ss`: "another name", `orders.`: "another name", `C:\data\`: "name of the file",
	} {
		_, err := file.New().Configure(pluginapi.Settings{Options: pluginapi.NewOptions(fmt.Appendf(nil, `{"path":%q}`, path))})
		if f, ok := errors.AsType[*core.Fault](err); !ok || len(f.Diagnostics) != 1 || !strings.Contains(f.Diagnostics[0].Fix, fix) {
			t.Errorf("%s: got %v, want a fix with %q", path, err, fix)
		}
	}
}
