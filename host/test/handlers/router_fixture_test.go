// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// withJournal runs a test in a synctest bubble, with a journal that can store dead letters.
func withJournal(t *testing.T, test func(r *rig.Local)) {
	synctest.Test(t, func(t *testing.T) { test(rig.NewLocal(t, rig.AcksOnly(), true)) })
}

func ofType(name, payload string) hosttest.Message { return hosttest.Text(payload).With("type", name) }

func binaryEvent(id, name, data string) hosttest.Message {
	return hosttest.Text(data).With("ce_specversion", "1.0").With("ce_id", id).With("ce_source", "/shop").With("ce_type", name)
}

func structuredEvent(id, name, data string) hosttest.Message {
	return hosttest.Text(fmt.Sprintf(`{"specversion":"1.0", "id":%q, "source":"/shop", "type":%q, "data":%s}`, id, name, data))
}
