// SPDX-License-Identifier: Apache-2.0

package lockfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Users commit lock files, so the fixture must never change.
func TestFormat1KeepsItsFieldsAndCapabilityNames(t *testing.T) {
	const fixture = "testdata/format1.lock"
	f, err := Read(fixture)
	if err != nil {
		t.Fatal(err)
	}
	strongest := Capabilities(&transportpb.DescribeResponse{
		Requests: true, Seeks: true, LinkStates: true, ListsQueues: true, ChangesQueues: true,
		Ceilings: convert.FromProfiles([]core.Capabilities{{}, {
			Ack: core.AckSingle, Requeue: core.RequeueDelayed, Extend: true, Reject: core.RejectDeadLetters, Counts: core.CountNative,
			Address: "any", Unsettled: core.UnsettledOnTimeout, Durable: true, Order: core.OrderTotal, Refunds: true,
		}}),
		Publishing: convert.FromPublishing(core.Publishing{
			Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxDelay: time.Hour, Dedups: true, Headers: core.HeadersEnveloped,
		}),
	})
	if diff := cmp.Diff(f.Plugins["queue"].Capabilities, strongest); diff != "" {
		t.Errorf("capabilities (-want +got):\n%s", diff)
	}
	path := filepath.Join(t.TempDir(), Name)
	if err := f.Write(path); err != nil {
		t.Fatal(err)
	}
	want, _ := os.ReadFile(fixture)
	got, _ := os.ReadFile(path)
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("rewritten file (-want +got):\n%s", diff)
	}
}

func TestReadFollowsAByteOrderMark(t *testing.T) {
	for _, e := range []encoding.Encoding{unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)} {
		text, err := e.NewEncoder().String(`{"format": 1, "plugins": {"queue": {"version": "é"}}}`)
		if err != nil {
			t.Fatal(err)
		}
		f, err := Read(filetest.Temp(t, Name, text))
		if err != nil || f.Plugins["queue"].Version != "é" {
			t.Errorf("%v: got %v and error %v, want the version é", e, f, err)
		}
	}
}

func TestReadRefusesInvalidAndNewerFiles(t *testing.T) {
	for text, want := range map[string]string{
		``:                             "delete it and run",
		`<<<<<<< HEAD`:                 "delete it and run",
		`{"format": 1}`:                "is missing",
		`{"plugins": {}}`:              "is missing",
		`{"format": 2, "plugins": []}`: "upgrade longshore",
	} {
		path := filetest.Temp(t, Name, text)
		if _, err := Read(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
