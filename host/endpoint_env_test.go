// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/process"
)

func TestAWSVariablesReachOnlyAKafkaPluginWithIAM(t *testing.T) {
	t.Setenv("AWS_ROLE_ARN", "role")
	t.Setenv("LISTED", "yes")
	t.Setenv("OTHER_SECRET", "secret")
	for _, tt := range []struct {
		plugin, settings string
		want             bool
	}{
		{"kafka", `{"sasl":"aws-msk-iam"}`, true},
		{"kafka", `{"sasl":"AWS_MSK_IAM"}`, true},
		{"kafka", `{"sasl":"plain"}`, false},
		{"kafka", `{}`, false},
		{"nats", `{"sasl":"aws-msk-iam"}`, false},
	} {
		got := process.Inherited(pluginEnv(Plugin{Name: tt.plugin, Env: []string{"LISTED"}}, []byte(tt.settings)))
		if slices.Contains(got, "AWS_ROLE_ARN") != tt.want || slices.Contains(got, "OTHER_SECRET") || !slices.Contains(got, "LISTED") {
			t.Errorf("%s with %s: got %q, want AWS variables: %v", tt.plugin, tt.settings, got, tt.want)
		}
	}
}
