// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"encoding/gob"
	"io"
)

// Conn sends and receives frames. Its methods are safe for concurrent use.
type Conn struct {
	io.Closer
	encoder *gob.Encoder
	decoder *gob.Decoder
}

// envelope records which byte slices of a frame are empty, because gob would decode them as nil.
type envelope struct {
	Frame Frame
	Empty []int // the indexes of the empty slices, in the order that byteSlices returns them
}

// NewConn returns a Conn that owns stream.
func NewConn(stream io.ReadWriteCloser) *Conn {
	return &Conn{Closer: stream, encoder: gob.NewEncoder(stream), decoder: gob.NewDecoder(stream)}
}

// Write sends a frame. If that fails, it closes the connection, which ends a Read.
func (c *Conn) Write(f *Frame) error {
	e := envelope{Frame: *f}
	for i, b := range f.byteSlices() {
		if *b != nil && len(*b) == 0 {
			e.Empty = append(e.Empty, i)
		}
	}
	err := c.encoder.Encode(&e)
	if err != nil {
		_ = c.Close() // the frame may be partly written
	}
	return err
}

// Read returns the next frame, which shares no memory with later ones.
func (c *Conn) Read() (*Frame, error) {
	var e envelope
	if err := c.decoder.Decode(&e); err != nil {
		return nil, err
	}
	all := e.Frame.byteSlices()
	for _, i := range e.Empty {
		*all[i] = []byte{}
	}
	return &e.Frame, nil
}

func (f *Frame) byteSlices() []*[]byte {
	all := []*[]byte{&f.Data}
	for i := range f.Items {
		it := &f.Items[i]
		all = append(all, &it.Payload, &it.Identity, &it.Position, &it.Carry, &it.Options)
		for j := range it.Headers {
			all = append(all, &it.Headers[j].Value)
		}
	}
	return all
}
