// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
)

func TestConcurrentEditsKeepEveryEntryAndLeaveNoOtherFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		project, store := t.TempDir(), t.TempDir()
		path := filepath.Join(project, lockfile.Name)
		var edits sync.WaitGroup
		for _, name := range []string{"file", "mqtt", "zmq"} {
			edits.Go(func() {
				err := EditLock(t.Context(), path, store, io.Discard, func(lock *lockfile.File) error {
					time.Sleep(time.Second)
					lock.Plugins[name] = lockfile.Plugin{}
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			})
		}
		edits.Wait()
		lock, err := lockfile.Read(path)
		check(t, err)
		if len(lock.Plugins) != 3 {
			t.Errorf("got entries %v, want 3", lock.Plugins)
		}
		if files, _ := os.ReadDir(project); len(files) != 1 {
			t.Errorf("got files %v, want only the lock file", files)
		}
	})
}

func TestCommandsWaitForEachOtherForTenMinutes(t *testing.T) {
	// Each command holds its file locks for the duration d.
	type command func(ctx context.Context, project, store string, progress io.Writer, d time.Duration) error
	commands := map[string]command{
		"install": func(ctx context.Context, _, store string, progress io.Writer, d time.Duration) error {
			s, err := Open(ctx, store, progress)
			if err == nil {
				time.Sleep(d)
				s.Close()
			}
			return err
		},
		"lock": func(ctx context.Context, project, store string, progress io.Writer, d time.Duration) error {
			return EditLock(ctx, filepath.Join(project, lockfile.Name), store, progress, func(*lockfile.File) error {
				time.Sleep(d)
				return nil
			})
		},
	}
	for firstName, first := range commands {
		for secondName, second := range commands {
			t.Run(secondName+" after "+firstName, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					project, store := t.TempDir(), t.TempDir()
					check(t, commands["install"](t.Context(), project, store, io.Discard, 0))
					done := make(chan error)
					go func() { done <- first(t.Context(), project, store, io.Discard, 11*time.Minute) }()
					synctest.Wait()

					cancelled, cancel := context.WithCancel(t.Context())
					cancel()
					if err := second(cancelled, project, store, io.Discard, 0); !errors.Is(err, context.Canceled) {
						t.Errorf("got %v after an interrupt, want %v", err, context.Canceled)
					}
					var progress strings.Builder
					began := time.Now()
					wantError(t, second(t.Context(), project, store, &progress, 0), "let it finish or stop it")
					if got := time.Since(began); got != 10*time.Minute || strings.Count(progress.String(), "Waiting for") != 1 {
						t.Errorf("waited %v and printed %q, want 10m and one line", got, &progress)
					}
					check(t, second(t.Context(), project, store, io.Discard, 0))
					check(t, <-done)
				})
			})
		}
	}
}
