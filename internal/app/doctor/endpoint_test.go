// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"net"
	"testing"
)

func TestBindCheckWarnsOfAPortInUse(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for bind, want := range map[string]string{"tcp://127.0.0.1:*": "ok", "tcp://" + l.Addr().String(): "warn"} {
		var r Report
		r.Add(bind, "", checkBind(t.Context(), bind))
		if r.Checks[0].Status != want {
			t.Errorf("got %v, want %s", r.Checks[0], want)
		}
	}
}
