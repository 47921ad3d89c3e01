// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// childPath is the environment variable with the path that a child process locks until it is killed.
const childPath = "SEGMENT_TEST_LOCK"

func holdLock() {
	if _, err := AcquireLock(os.Getenv(childPath), "endpoint child"); err != nil {
		fmt.Fprintln(os.Stdout, err)
		return
	}
	fmt.Fprintln(os.Stdout, "locked")
	_, _ = bufio.NewReader(os.Stdin).ReadString('\n')
}

func lock(t *testing.T, path, owner string) *Lock {
	t.Helper()
	l, err := AcquireLock(path, owner)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func unlock(t *testing.T, l *Lock) {
	t.Helper()
	if err := l.Unlock(); err != nil {
		t.Error(err)
	}
}

func TestASecondWriterIsRefusedByName(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	touch(t, path)
	link := otherName(t, path)
	l := lock(t, path, "endpoint audit")
	for _, p := range []string{path, link} {
		_, err := AcquireLock(p, "endpoint other")
		var held *LockedError
		if !errors.As(err, &held) {
			t.Fatalf("%s: got %v", p, err)
		}
		if held.Path != path || held.Owner != "endpoint audit" || held.PID != os.Getpid() {
			t.Errorf("%s: got %+v", p, held)
		}
		for _, want := range []string{path, "endpoint audit", fmt.Sprint(os.Getpid())} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q does not name %q", err, want)
			}
		}
	}
	unlock(t, l)
	if _, err := os.Stat(path + LockSuffix); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the lock file is left: %v", err)
	}
	unlock(t, lock(t, link, ""))
}

func TestLockOfAKilledProcessCanBeAcquired(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), childPath+"="+path)
	stdin, err := child.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close()
	stdout, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(stdout).ReadString('\n'); err != nil || line != "locked\n" {
		t.Fatalf("child printed %q, %v", line, err)
	}
	_, err = AcquireLock(path, "endpoint mine")
	var held *LockedError
	if !errors.As(err, &held) || held.PID != child.Process.Pid || held.Owner != "endpoint child" {
		t.Errorf("while the child lives: got %v", err)
	}
	if err := child.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = child.Wait()
	if _, err := os.Stat(path + LockSuffix); err != nil {
		t.Fatalf("the killed child's file: %v", err)
	}
	l := lock(t, path, "x") // "x" is shorter than the child's owner name, so the file must be truncated
	b, err := os.ReadFile(path + LockSuffix)
	if want := fmt.Sprintf("%d\nx\n", os.Getpid()); err != nil || string(b) != want {
		t.Errorf("lock file: got %q, %v, want %q", b, err, want)
	}
	unlock(t, l)
}

func TestUnlockLeavesSomebodyElsesFile(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	first := lock(t, path, "first")
	filetest.RemoveLocked(t, path+LockSuffix)
	second := lock(t, path, "second")
	unlock(t, first)
	_, err := AcquireLock(path, "third")
	var held *LockedError
	if !errors.As(err, &held) || held.Owner != "second" {
		t.Errorf("got %v", err)
	}
	unlock(t, second)
}

func TestStaleLockFileIsReused(t *testing.T) {
	for _, text := range []string{"", "12", "12\n", "99999999999999999999\nx", "\x00\x00\x00", "7\n" + strings.Repeat("x", 4000)} {
		path := filepath.Join(folder(t), "orders.ss")
		filetest.Write(t, path+LockSuffix, text)
		unlock(t, lock(t, path, strings.Repeat("two\nlines", 1000)))
	}
	if _, err := AcquireLock(filepath.Join(folder(t), "missing", "orders.ss"), ""); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no folder: got %v", err)
	}
}

func TestHeldLockWithUnparsableContentHasNoOwner(t *testing.T) {
	for _, text := range []string{"", "\n", "text", "-", "99999999999999999999\nx", strings.Repeat("x", 1<<20)} {
		path := filepath.Join(folder(t), "orders.ss")
		l := lock(t, path, "")
		filetest.Write(t, path+LockSuffix, text)
		_, err := AcquireLock(path, "")
		var held *LockedError
		if !errors.As(err, &held) || held.Owner != "" {
			t.Errorf("%.20q: got %v", text, err)
		}
		unlock(t, l)
	}
}

func checkLockNameTaken(t *testing.T, path string) {
	t.Helper()
	_, err := AcquireLock(path, "")
	var way *NameTakenError
	if !errors.As(err, &way) || way.Path != path+LockSuffix {
		t.Errorf("got %v", err)
	}
}

// An unrelated file at the lock's path is refused and left unchanged.
func TestUnrelatedFileAtTheLockPathIsRefused(t *testing.T) {
	for _, text := range []string{"\n", "text", "-", "12 files\n", "Ss\x01", strings.Repeat("7", 5000)} {
		path := filepath.Join(folder(t), "orders.ss")
		filetest.Write(t, path+LockSuffix, text)
		checkLockNameTaken(t, path)
		if b, err := os.ReadFile(path + LockSuffix); err != nil || string(b) != text {
			t.Errorf("%.20q has become %.20q, %v", text, b, err)
		}
	}
	path := filepath.Join(folder(t), "orders.ss")
	if err := os.Mkdir(path+LockSuffix, 0o700); err != nil {
		t.Fatal(err)
	}
	checkLockNameTaken(t, path)
}

// Unlock deletes the lock file while other goroutines are opening it. There must never be two holders.
func TestOneHolderAtATime(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	var holders, rounds atomic.Int64
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for rounds.Load() < 500 {
				l, err := AcquireLock(path, "x")
				var held *LockedError
				if errors.As(err, &held) {
					continue
				}
				if err != nil {
					t.Error(err)
					return
				}
				if n := holders.Add(1); n != 1 {
					t.Errorf("%d holders", n)
				}
				rounds.Add(1)
				holders.Add(-1)
				unlock(t, l)
			}
		})
	}
	wg.Wait()
}
