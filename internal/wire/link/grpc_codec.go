// SPDX-License-Identifier: Apache-2.0

package link

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto" // registers the codec for generated messages
	"google.golang.org/grpc/mem"

	"github.com/longshore-go/longshore/internal/wire/frame"
)

// flowWindow is the HTTP/2 window of a connection and of each stream. It is fixed, because gRPC
// would otherwise probe the bandwidth with a ping after most frames.
const flowWindow = 4 << 20

// DialOptions returns client options that set the same HTTP/2 flow control windows as ServerOptions.
func DialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithStaticStreamWindowSize(flowWindow), grpc.WithStaticConnWindowSize(flowWindow)}
}

// ServerOptions returns the options that a plugin's gRPC server needs. They set the
// codec and the windows, and raise gRPC's 4 MiB message limit to the protocol's.
func ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.StaticStreamWindowSize(flowWindow),
		grpc.StaticConnWindowSize(flowWindow),
		grpc.ForceServerCodecV2(newCodec()),
		grpc.MaxRecvMsgSize(frame.MaxWireSize),
		grpc.MaxSendMsgSize(frame.MaxWireSize),
	}
}

// callOptions returns the client's equivalent of ServerOptions.
func callOptions() []grpc.CallOption {
	return []grpc.CallOption{
		grpc.ForceCodecV2(newCodec()),
		grpc.MaxCallRecvMsgSize(frame.MaxWireSize),
		grpc.MaxCallSendMsgSize(frame.MaxWireSize),
	}
}

// writer is a message with its own encoder.
type writer interface {
	Size() int
	Append(b []byte) []byte
}

// reader is a message with its own decoder. Its read method takes ownership of the slab.
type reader interface {
	read(slab *[]byte) error
}

// codec encodes frames with package frame and pooled buffers, and all other messages
// with the registered protobuf codec. Both produce protobuf, so codec uses the standard
// name and other services on the same server keep working.
type codec struct {
	registered encoding.CodecV2
}

func newCodec() codec { return codec{encoding.GetCodecV2(protocodec.Name)} }

// Name returns the name of the standard protobuf codec.
func (codec) Name() string { return protocodec.Name }

// maxUnpooledSize is the largest message that Marshal allocates directly instead of
// taking a pooled buffer. gRPC would never return a buffer this small to the pool.
const maxUnpooledSize = 1 << 10

// Marshal writes v into one buffer.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	w, ok := v.(writer)
	if !ok {
		return c.registered.Marshal(v)
	}
	n := w.Size()
	if n <= maxUnpooledSize {
		return mem.BufferSlice{mem.SliceBuffer(w.Append(make([]byte, 0, n)))}, nil
	}
	b := frame.Pool{}.Get(n)
	*b = w.Append((*b)[:0])
	return mem.BufferSlice{mem.NewBuffer(b, frame.Pool{})}, nil
}

// Unmarshal decodes data into v. gRPC provides the data in 16 KiB chunks, so they are
// first joined in a slab from frame.Pool.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	r, ok := v.(reader)
	if !ok {
		return c.registered.Unmarshal(data, v)
	}
	slab := frame.Pool{}.Get(data.Len())
	data.CopyTo(*slab)
	return r.read(slab)
}
