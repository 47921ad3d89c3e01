// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/mochi-mqtt/server/v2/packets"
)

func TestBrokerRequiresItsPassword(t *testing.T) {
	b, err := newBroker()
	if err != nil {
		t.Fatal(err)
	}
	defer b.close()
	for _, tt := range []struct {
		password string
		want     packets.Code
	}{{b.password, packets.CodeSuccess}, {"guess", packets.ErrBadUsernameOrPassword}, {"", packets.ErrBadUsernameOrPassword}} {
		c, err := net.Dial("tcp", b.address)
		if err != nil {
			t.Fatal(err)
		}
		p := packets.Packet{ProtocolVersion: 5, FixedHeader: packets.FixedHeader{Type: packets.Connect}, Connect: packets.ConnectParams{
			ProtocolName: []byte("MQTT"), Clean: true, ClientIdentifier: "x", UsernameFlag: true, Username: []byte("demo"),
			PasswordFlag: tt.password != "", Password: []byte(tt.password),
		}}
		var out bytes.Buffer
		if err := p.ConnectEncode(&out); err != nil {
			t.Fatal(err)
		}
		_, err = c.Write(out.Bytes())
		var answer [4]byte
		if err == nil {
			_, err = io.ReadFull(c, answer[:])
		}
		_ = c.Close()
		if err != nil || answer[3] != tt.want.Code {
			t.Errorf("%q: got the CONNACK %x, %v; want code %x", tt.password, answer, err, tt.want.Code)
		}
	}
}
