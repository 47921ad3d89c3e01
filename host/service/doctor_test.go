// SPDX-License-Identifier: Apache-2.0

package service

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/app/serve"
)

func TestDoctorChecksAGoServiceWithoutRunningIt(t *testing.T) {
	for _, tt := range []struct {
		args   string
		lossy  bool
		status int
		want   string
	}{
		{"doctor --strict --timeout 1m --accept-risk journal:file_system", false, 0, "endpoint shop  connected to"}, // TMPDIR may be a tmpfs
		{"doctor --offline --output json", true, 0, `"risk": true`},
		{"doctor --offline --strict", true, 3, "; replace RetryTo with LocalRetries"},
		{"doctor --offline --strict --accept-risk shop/orders:retry_to", true, 3, "[--accept-risk shop/orders:retry_to:2]"},
		{"doctor --offline --strict --accept-risk shop/orders:retry_to --accept-risk shop/orders:retry_to:2 --output json", true, 0, `"accepted": true`},
		{"doctor --timeout 0", false, 2, ""},
	} {
		b := hosttest.NewBroker()
		b.Deliver("orders", hosttest.Text("1"))
		s := Service{
			Name: "orders", Journal: filepath.Join(t.TempDir(), "orders.db"), Options: []host.Option{b.Replace()},
			Register: func(h *host.Host) {
				shop := h.Endpoint("shop", host.Plugin{Name: "replaced"}, nil)
				var rules []host.Rule
				if tt.lossy {
					rules = append(rules, host.RetryTo(shop.To("later")))
				}
				host.Handle(shop.Subscription("orders"), giveUp, rules...)
			},
		}
		var out strings.Builder
		if err := s.execute(t.Context(), strings.Fields(tt.args), &out); serve.ExitStatus(err) != tt.status || !strings.Contains(out.String(), tt.want) {
			t.Errorf("%s: got %v, want status %d and %q in:\n%s", tt.args, err, tt.status, tt.want, &out)
		}
		if files, _ := filepath.Glob(s.Journal + "*"); len(files) > 0 || len(b.Verdicts("orders")) > 0 {
			t.Errorf("%s: created %v, or settled %v", tt.args, files, b.Verdicts("orders"))
		}
	}
}
