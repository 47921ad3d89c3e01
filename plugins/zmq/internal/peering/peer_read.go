// SPDX-License-Identifier: Apache-2.0

package peering

import "github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"

// Read is the read loop for a peer that we mainly send to, and must be the peer's only
// reader. It answers PINGs, and notices a disconnect without waiting for the next
// write.
//
// It passes every other command and message to the handle callback. The frames are valid only during
// that call. It calls afterBatch once all frames from one read are handled. It returns the callback's
// or the connection's error, which Config.Serve can return unchanged.
func (p *Peer) Read(handle func(f *zmtp.Frames) error, afterBatch func()) error {
	r := p.Conn.Reader()
	defer r.Close()
	var f zmtp.Frames
	for {
		if err := r.Fill(); err != nil {
			return err
		}
		p.MarkRead()
		for {
			ok, err := r.Next(&f)
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			if f.Command == zmtp.CommandPong {
				p.HandlePong(f.Body)
			}
			if f.Command == zmtp.CommandPing {
				err = p.HandlePing(f.Body)
			} else {
				err = handle(&f)
			}
			if err != nil {
				return err
			}
		}
		r.Release()
		afterBatch()
	}
}
