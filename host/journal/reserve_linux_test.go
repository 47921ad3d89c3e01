// SPDX-License-Identifier: Apache-2.0

//go:build integration

package journal

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/host/localretry"
)

const smallDiskSize = 4 << 20

// onSmallDisk calls test with a journal path on a small tmpfs. It runs in a child process with its own user
// namespace, so that it can mount the tmpfs without root.
func onSmallDisk(t *testing.T, test func(path string)) {
	if path := os.Getenv(childEnv); path != "" {
		if err := unix.Mount("tmpfs", filepath.Dir(path), "tmpfs", 0, "size="+strconv.Itoa(smallDiskSize)); err != nil {
			t.Fatalf("mount a tmpfs: %v: allow unprivileged user namespaces", err)
		}
		test(path)
		return
	}
	cmd := child(t, tempPath(t))
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("run in a user namespace: %v\n%s", err, out)
	}
}

// backlogBatch returns 50 entries of 500 bytes, with different order keys if ordered is set.
func backlogBatch(ordered bool) (b localretry.Batch) {
	for i := range 50 {
		e := local("")
		e.Message.Payload = make([]byte, 500)
		if ordered {
			e.OrderKey = strconv.Itoa(i)
		}
		b.Add = append(b.Add, e)
	}
	return b
}

// fillJournal writes the batch b repeatedly until the disk is full, and returns the number of entries stored.
func fillJournal(t *testing.T, j *Journal, b localretry.Batch) (n int) {
	for {
		if err := j.WriteLocal(t.Context(), b); err != nil {
			errorContains(t, err, "free some disk space")
			equal(t, err, error(unix.ENOSPC))
			return n
		}
		n += len(b.Add)
	}
}

// takeFreeSpace fills the disk as another program would.
func takeFreeSpace(t *testing.T, path string) {
	f := must(os.CreateTemp(filepath.Dir(path), "other"))
	_, err := f.Write(make([]byte, smallDiskSize))
	equal(t, err, error(unix.ENOSPC))
	check(t, f.Close())
}

// drainJournal removes all entries and returns their number. It first reschedules 20 of them with more data,
// as a failed attempt would.
func drainJournal(t *testing.T, j *Journal) (n int) {
	failed := must(j.ClaimLocal(t.Context(), localretry.Claim{Endpoint: "a", Subscription: "s", Now: epoch, Messages: 20, Bytes: math.MaxInt64}))
	for i := range failed {
		failed[i].State = make([]byte, 4000)
	}
	writeLocal(j, localretry.Batch{Reschedule: failed})
	for {
		ids := claimLocal(j, 500, 500)
		if len(ids) == 0 {
			return n
		}
		writeLocal(j, localretry.Batch{Remove: ids})
		n += len(ids)
	}
}

func TestBacklogThatFillsTheDiskDrains(t *testing.T) {
	for name, tt := range map[string]struct{ ordered, restart bool }{
		"unordered":         {},
		"ordered":           {ordered: true},
		"restart unordered": {restart: true},
		"restart ordered":   {ordered: true, restart: true},
	} {
		t.Run(name, func(t *testing.T) {
			onSmallDisk(t, func(path string) {
				j, b := openAt(t, path), backlogBatch(tt.ordered)
				n := fillJournal(t, j, b)
				if size := fileSize(path); size < smallDiskSize*4/10 {
					t.Errorf("the journal is full at %d bytes, want about half of the disk", size)
				}
				takeFreeSpace(t, path)
				if tt.restart {
					check(t, j.Close())
					j = openAt(t, path)
					takeFreeSpace(t, path)
				}
				equal(t, drainJournal(t, j), n)
				if again := fillJournal(t, j, b); again < n*9/10 {
					t.Errorf("the drained journal took %d entries, want about %d", again, n)
				}
			})
		})
	}
}

func TestBacklogDrainsAfterAnotherProgramFillsTheDisk(t *testing.T) {
	onSmallDisk(t, func(path string) {
		const batches = 20
		j, b := openAt(t, path), backlogBatch(true)
		for range batches {
			writeLocal(j, b)
		}
		takeFreeSpace(t, path)
		equal(t, drainJournal(t, j), batches*len(b.Add))
		writeLocal(j, b)
	})
}
