// SPDX-License-Identifier: Apache-2.0

package intake

import "testing"

func mustPut(t *testing.T, s *store, data []byte) *blob {
	t.Helper()
	b, err := s.put(data)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestLargerStoreUsesLargerFiles(t *testing.T) {
	var s store
	defer s.close()
	data := make([]byte, minSegment)
	var blobs []*blob
	for range 24 {
		blobs = append(blobs, mustPut(t, &s, data))
	}
	if got := len(s.segments); got > 16 {
		t.Errorf("got %d files, want at most 16", got)
	}
	s.release(blobs...)
}

func TestStoreRecoversFromAFailedWrite(t *testing.T) {
	var s store
	defer s.close()
	s.release(mustPut(t, &s, []byte("first")))
	if err := s.current.file.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.put([]byte("second")); err == nil {
		t.Fatal("put succeeded on a closed file")
	}
	b := mustPut(t, &s, []byte("third"))
	defer s.release(b)
	if got, err := s.get(b); string(got) != "third" || err != nil {
		t.Errorf("got %q and %v, want third", got, err)
	}
}

func TestClosedStoreKeepsAFileUntilItsLastRelease(t *testing.T) {
	var s store
	b := mustPut(t, &s, []byte("x"))
	s.close()
	if _, err := s.get(b); err != nil {
		t.Error(err)
	}
	s.release(b)
	if _, err := b.read(); err == nil {
		t.Error("the file is still open")
	}
}
