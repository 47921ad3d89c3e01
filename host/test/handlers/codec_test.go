// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// line is one line of CSV with two fields.
type line struct{ A, B string }

// lines is a CSV codec for the given content types.
type lines struct{ types []string }

func (c lines) ContentTypes() []string { return c.types }

func (c lines) Marshal(v any) ([]byte, error) {
	l, ok := v.(line)
	if !ok {
		if p, isPointer := v.(*line); isPointer {
			l, ok = *p, true
		}
	}
	if !ok {
		return nil, fmt.Errorf("%T is not a line", v)
	}
	return []byte(l.A + "," + l.B), nil
}

func (c lines) Unmarshal(data []byte, v any) error {
	fields, err := csv.NewReader(bytes.NewReader(data)).Read()
	if err != nil {
		return err
	}
	if fields[0] == "panic" {
		panic("no such line")
	}
	l, ok := v.(*line)
	if !ok || len(fields) != 2 {
		return fmt.Errorf("%d fields, into a %T", len(fields), v)
	}
	*l = line{fields[0], fields[1]}
	return nil
}

var csvLines = lines{[]string{"text/csv", "Text/X-CSV"}}

// put publishes a message with a content-type header, or without one if contentType is empty.
func put(q *rig.Queues, name, contentType, payload string) {
	m := core.Message{Name: name, Payload: []byte(payload)}
	if contentType != "" {
		m.Headers = core.Headers{{Name: "Content-Type", Value: []byte(contentType)}}
	}
	q.Take(m, nil)
}

func TestCodecIsChosenByContentType(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t, host.WithCodec(csvLines))
	e := rig.Attach(s.Host, "in", in)
	var handled rig.HookLog
	host.Handle(e.Subscription("values"), func(_ context.Context, m *host.Message[line]) error {
		handled.Add("value %v", m.Value)
		return nil
	})
	host.Handle(e.Subscription("pointers"), func(_ context.Context, m *host.Message[*line]) error {
		handled.Add("pointer %v", *m.Value)
		return nil
	}, host.DefaultContentType("text/csv"))
	host.Handle(e.Subscription("raw"), func(_ context.Context, m *host.Message[[]byte]) error {
		handled.Add("raw %s", m.Value)
		return nil
	}, host.DefaultContentType("text/csv"))
	host.HandleReply(e.Subscription("asked"), func(_ context.Context, m *host.Message[line]) (*line, error) {
		return &line{m.Value.B, m.Value.A}, nil
	}, host.DefaultContentType("text/x-csv"), host.ReplyTo(e.To("answers")))
	to := host.To[line](s.Host, e.To("out"))
	s.Serve(t)
	put(in, "values", "TEXT/CSV; header=absent", "1,2")
	put(in, "values", "text/x-csv", "3,4")
	put(in, "values", "", `{"A":"5","B":"6"}`)
	put(in, "values", "text/csv", "7")     // too few fields
	put(in, "values", "text/other", "8,9") // no codec
	put(in, "pointers", "", "1,2")         // uses the default content type
	put(in, "pointers", "application/json", `{"A":"3"}`)
	put(in, "raw", "", "1,2")
	put(in, "asked", "", "1,2")
	if _, err := to.Publish(t.Context(), line{"7", "8"}, host.WithContentType("text/csv")); err != nil {
		t.Error(err)
	}
	want := []string{"pointer {1 2}", "pointer {3 }", "raw 1,2", "value {1 2}", "value {3 4}", "value {5 6}"}
	waittest.Until(t, "all are handled", func() bool { return len(handled.All()) == len(want) && len(in.Took("answers")) == 1 })
	if diff := cmp.Diff(want, handled.All()); diff != "" {
		t.Errorf("handled (-want +got):\n%s", diff)
	}
	header := func(v string) core.Headers { return core.Headers{{Name: "content-type", Value: []byte(v)}} }
	if diff := cmp.Diff([]core.Message{{Name: "answers", Payload: []byte("2,1"), Headers: header("text/x-csv")}}, in.Took("answers")); diff != "" {
		t.Errorf("replies (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]core.Message{{Name: "out", Payload: []byte("7,8"), Headers: header("text/csv")}}, in.Took("out")); diff != "" {
		t.Errorf("published (-want +got):\n%s", diff)
	}
	waittest.Until(t, "both undecodable messages are logged", func() bool { return len(s.Log.Lines("level=WARN", "code=L-DEC")) == 2 })
}

func TestCodecReplacesTheBuiltInJSONAndProtobufCodecs(t *testing.T) {
	var seen []string
	s := rig.NewService(t, host.WithCodec(spy{"application/json", &seen}), host.WithCodec(spy{"application/protobuf", &seen}))
	in := rig.NewQueues()
	e := rig.Attach(s.Host, "in", in)
	host.Handle(e.Subscription("structs"), func(context.Context, *host.Message[line]) error { return nil })
	host.Handle(e.Subscription("protos"), func(context.Context, *host.Message[*wrapperspb.StringValue]) error { return nil })
	s.Serve(t)
	put(in, "structs", "application/json", "x")
	waittest.Until(t, "the JSON message is settled", func() bool { return len(in.Verdicts("structs")) == 1 })
	put(in, "protos", "application/protobuf", "x")
	waittest.Until(t, "the protobuf message is settled", func() bool { return len(in.Verdicts("protos")) == 1 })
	if diff := cmp.Diff([]string{"*handlers_test.line", "*wrapperspb.StringValue"}, seen); diff != "" {
		t.Errorf("decoded types (-want +got):\n%s", diff)
	}
}

func TestJSONCodecAppliesWithoutAContentType(t *testing.T) {
	s := rig.NewService(t, host.WithCodec(lines{[]string{"application/json"}}))
	in := rig.NewQueues()
	e := rig.Attach(s.Host, "in", in)
	to := host.To[line](s.Host, e.To("out"))
	swap := func(ctx context.Context, m *host.Message[line]) error {
		_, err := to.Publish(ctx, line{m.Value.B, m.Value.A})
		return err
	}
	host.Handle(e.Subscription("plain"), swap)
	host.Handle(e.Subscription("events"), swap, host.CloudEvents())
	host.HandleBatch(e.Subscription("batches"), 1, time.Millisecond, func(ctx context.Context, batch []*host.Message[line]) []error {
		return []error{swap(ctx, batch[0])}
	})
	s.Serve(t)
	put(in, "plain", "", "1,2")
	put(in, "batches", "", "1,2")
	put(in, "events", "", `{"specversion":"1.0","id":"1","source":"/shop","type":"line","data_base64":"MSwy"}`)
	waittest.Count(t, "published messages", 3, func() int { return len(in.Took("out")) })
	for _, got := range in.Took("out") {
		if string(got.Payload) != "2,1" || got.Headers.Has("content-type") {
			t.Errorf("got %q with the headers %v, want 2,1 without a content type", got.Payload, got.Headers)
		}
	}
}

// spy is a codec that records the types that it decodes into.
type spy struct {
	contentType string
	seen        *[]string
}

func (c spy) ContentTypes() []string      { return []string{c.contentType} }
func (c spy) Marshal(any) ([]byte, error) { return nil, errors.New("no") }
func (c spy) Unmarshal(_ []byte, v any) error {
	*c.seen = append(*c.seen, reflect.TypeOf(v).String())
	return nil
}

func TestCodecPanicIsTreatedAsAHandlerPanic(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t, host.WithCodec(csvLines))
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("values"),
		func(context.Context, *host.Message[line]) error { return nil }, host.OnPanic(host.AsDrop))
	s.Serve(t)
	put(in, "values", "text/csv", "panic,1")
	waittest.Until(t, "it is settled", func() bool { return len(in.Verdicts("values")) == 1 })
	if got := in.Verdicts("values"); got[0] != "reject panic,1" {
		t.Errorf("got %v, want the reject that OnPanic selects", got)
	}
	if len(s.Log.Lines("code=L-PAN", "no such line")) != 1 {
		t.Error("the panic is not logged")
	}
}

func TestInvalidCodecsAndContentTypesFailStartup(t *testing.T) {
	s := rig.NewService(t, host.WithCodec(nil), host.WithCodec(lines{}), host.WithCodec(lines{[]string{"text/csv; x=y"}}),
		host.WithCodec(lines{[]string{" "}}), host.WithCodec(lines{[]string{"text/csv"}}), host.WithCodec(lines{[]string{"text/plain", "TEXT/CSV"}}))
	e := rig.Attach(s.Host, "in", rig.NewQueues())
	host.Handle(e.Subscription("a"), func(context.Context, *host.Message[line]) error { return nil }, host.DefaultContentType("text/none"))
	host.Handle(e.Subscription("b"), func(context.Context, *host.Message[line]) error { return nil }, host.DefaultContentType("application/protobuf"))
	host.Handle(e.Subscription("c"), func(context.Context, *host.Message[line]) error { return nil }, host.DefaultContentType(" "))
	host.HandleReply(e.Subscription("d"), func(context.Context, *host.Message[*wrapperspb.StringValue]) (line, error) { return line{}, nil },
		host.DefaultContentType("application/protobuf"))
	host.Handle(e.Subscription("fine"), func(context.Context, *host.Message[*wrapperspb.StringValue]) error { return nil },
		host.DefaultContentType("application/protobuf"))
	se := rig.StartError(t, s)
	want := []string{
		": WithCodec", ": WithCodec", ": WithCodec", ": WithCodec", ": WithCodec",
		"a: DefaultContentType", "b: DefaultContentType", "c: DefaultContentType", "d: DefaultContentType",
	}
	if diff := cmp.Diff(want, rig.FindingOptions(se)); diff != "" {
		t.Errorf("findings (-want +got):\n%s\n%v", diff, se)
	}
	for _, f := range se.Findings {
		if strings.Contains(f.Message, "two codecs") && len(f.Places) != 2 {
			t.Errorf("%v names %v, want both places", f, f.Places)
		}
	}
}
