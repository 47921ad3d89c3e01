// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"
)

func TestFrozenAdminAPICostsOneTimeoutAndKeepsKnownSchemas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f schemaFinder
		frozen, requests := false, 0
		get := func(ctx context.Context, _ string, into any) error {
			requests++
			if frozen {
				<-ctx.Done()
				return &core.Fault{Code: core.FaultUnavailable, Transient: true}
			}
			into.(*storedSchema).Type = "AVRO"
			return nil
		}
		expect := func(version int64, age time.Duration, wantSchema, wantErr bool, wantRequests int) {
			t.Helper()
			s, err := f.find(t.Context(), get, message.Reference{SchemaVersion: message.SchemaVersion{Number: version}, InUse: time.Now().Add(-age)})
			if (s != nil) != wantSchema || (err != nil) != wantErr || requests != wantRequests {
				t.Errorf("got %v, %v after %d requests; want a schema: %t, an error: %t, %d requests", s, err, requests, wantSchema, wantErr, wantRequests)
			}
		}
		expect(0, 0, true, false, 1)
		expect(0, time.Hour, true, false, 1) // no new request, because the cached schema was fetched after this message was published
		expect(0, 0, true, false, 2)

		frozen = true
		expect(0, 0, true, true, 3)
		expect(1, 0, false, true, 3)

		frozen = false
		time.Sleep(schemaPause)
		expect(1, 0, true, false, 4)
	})
}
