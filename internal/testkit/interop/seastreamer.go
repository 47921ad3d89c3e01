// SPDX-License-Identifier: Apache-2.0

//go:build integration

package interop

import (
	"bufio"
	"bytes"
	"fmt"
	"os/exec"
	"testing"
)

// WriteOptions configure the client's writer.
type WriteOptions struct {
	Interval uint32 // beacon interval of a new file; 0 uses the client's default
	EndMark  bool
}

// Write appends records with the client's producer, using only their keys and payloads.
// It returns them with the header fields that the client assigned.
func Write(tb testing.TB, path string, o WriteOptions, records ...Record) []Record {
	tb.Helper()
	args := []string{"write", path}
	if o.Interval > 0 {
		args = append(args, "--beacon", fmt.Sprint(o.Interval))
	}
	if o.EndMark {
		args = append(args, "--eos")
	}
	var in bytes.Buffer
	for _, r := range records {
		fmt.Fprintf(&in, "%s %x\n", r.Key, []byte(r.Payload))
	}
	lines := run(tb, in.Bytes(), args...)
	if len(lines) != len(records) {
		tb.Fatalf("the SeaStreamer client confirmed %d of %d records", len(lines), len(records))
	}
	out := make([]Record, len(lines))
	for i, l := range lines {
		out[i] = l.Record
		out[i].Payload = records[i].Payload
	}
	return out
}

// Replay reads a file from the beginning with the client's consumer. args may hold
// --key, and --sequence or --time to seek.
func Replay(tb testing.TB, path string, args ...string) ([]Record, End) {
	tb.Helper()
	lines := run(tb, nil, append([]string{"replay", path}, args...)...)
	records := make([]Record, 0, len(lines))
	for _, l := range lines[:len(lines)-1] {
		records = append(records, l.Record)
	}
	return records, lines[len(lines)-1].End
}

// Dump parses a whole file with the client.
func Dump(tb testing.TB, path string) Content {
	tb.Helper()
	lines := run(tb, nil, "dump", path)
	c := Content{Header: lines[0].Header, End: lines[len(lines)-1].End}
	for _, l := range lines[1 : len(lines)-1] {
		if l.Number > 0 {
			c.Beacons = append(c.Beacons, l.Beacon)
		} else {
			c.Records = append(c.Records, l.Record)
		}
	}
	return c
}

// Follower is a client process that follows a file as it grows.
type Follower struct {
	tb    testing.TB
	lines *bufio.Scanner
}

// Follow starts a follower that stops with the test, and waits until it is ready to
// read. It starts at the end of the file, unless args has --beginning.
func Follow(tb testing.TB, path string, args ...string) *Follower {
	tb.Helper()
	checkPath(tb, path)
	cmd := exec.Command(Program(tb), append([]string{"tail", path}, args...)...)
	var log bytes.Buffer
	cmd.Stderr = &log
	out, err := cmd.StdoutPipe()
	if err != nil {
		tb.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		tb.Fatalf("start the SeaStreamer client: %v", err)
	}
	tb.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // the process was killed, so its exit status does not matter
		if tb.Failed() && log.Len() > 0 {
			tb.Logf("the SeaStreamer client's stderr:\n%s", &log)
		}
	})
	f := &Follower{tb: tb, lines: bufio.NewScanner(out)}
	f.lines.Buffer(nil, maxLineSize)
	if l := f.next(); !l.Ready {
		tb.Fatalf("the SeaStreamer client does not follow %s: %s", path, l.Error)
	}
	return f
}

func (f *Follower) next() line {
	f.tb.Helper()
	if !f.lines.Scan() {
		f.tb.Fatalf("the SeaStreamer client ended: %v", f.lines.Err())
	}
	l, err := parse(f.lines.Bytes())
	if err != nil {
		f.tb.Fatal(err)
	}
	return l
}

// Next waits for the next record. It returns a non-nil End if the client stopped
// reading.
func (f *Follower) Next() (Record, *End) {
	f.tb.Helper()
	l := f.next()
	if l.Why != "" {
		return Record{}, &l.End
	}
	return l.Record, nil
}
