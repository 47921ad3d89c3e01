// SPDX-License-Identifier: Apache-2.0

package host

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

func TestInboxMarkHasTheEventAsItWasWritten(t *testing.T) {
	for _, data := range []string{"\"\xe9\"", "\"\xc9\xae\""} { // the second is also valid UTF-8
		testInboxMarkOfLatin1(t, data)
	}
}

func testInboxMarkOfLatin1(t *testing.T, data string) {
	t.Helper()
	const latin1JSON = "application/json; charset=iso-8859-1"
	spring := typed(latin1JSON, []byte(data))
	for name, value := range map[string]string{
		"ce_specversion": "1.0", "ce_id": "1", "ce_type": "paid", "ce_source": `"/shop"`,
		"spring_json_header_types": `{"ce_source":"java.net.URI"}`,
	} {
		spring.Headers = append(spring.Headers, core.Header{Name: name, Value: []byte(value)})
	}
	structured := typed(latin1JSON, []byte(`{"specversion":"1.0","id":"1","source":"/shop","type":"paid","data":`+data+"}"))

	r := plain[[]byte](nil)
	*r.rules, _ = resolveRules([]Rule{Inbox()}, nil)
	for source, m := range map[string]core.Message{`"/shop"`: spring, "/shop": structured} {
		got := r.inboxMarks(&r.newMessage(&settlement.Delivery{Message: m}, nil).e)
		want := fmt.Sprintf(`"in" "orders" event %q "1" "paid" "" %x`, source, sha256.Sum256([]byte(data)))
		if len(got) != 1 || string(got[0]) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRepeatedNotificationSharesOneMarkAndKeepsItsOldOne(t *testing.T) {
	r := plain[[]byte](nil)
	*r.rules, _ = resolveRules([]Rule{Inbox()}, nil)
	m := core.Message{Headers: core.Headers{{Name: "sns-message-id", Value: []byte("n")}}, Payload: []byte("x")}
	for _, identity := range []string{"a", "b"} {
		got := r.inboxMarks(&r.newMessage(&settlement.Delivery{Message: m, FirstIdentity: []byte(identity)}, nil).e)
		want := fmt.Sprintf(`["in" "orders" notification "n" x "in" "orders" transport %x x]`, identity)
		if fmt.Sprintf("%s", got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
