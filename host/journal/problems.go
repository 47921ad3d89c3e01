// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"io"
	"os"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
)

// A host writes its problem list to the lock file. That still works when the database does not, and it keeps
// handler errors out of the database and its backups.

// PostProblems stores the host's problem list for [Admin.Problems] to read. It is for package host only.
func (j *Journal) PostProblems(encoded []byte) error {
	if _, err := j.lock.WriteAt(encoded, 0); err != nil {
		return err
	}
	return j.lock.Truncate(int64(len(encoded)))
}

// Problems returns the running host's most severe problems, with a delay of about 5 s, or none if no host is
// running. It omits problems that are visible from the journal's contents, such as dead letters.
func (a *Admin) Problems(context.Context) ([]host.Problem, error) {
	if running, err := a.HostRunning(); err != nil || !running {
		return nil, err
	}
	f, err := os.Open(a.db.path + lockSuffix)
	if err != nil {
		return nil, wrapError(a.db.path, err)
	}
	defer func() { _ = f.Close() }() // the file was only read, so a close error does not matter
	encoded, err := io.ReadAll(io.LimitReader(f, diagnosis.MaxBytes))
	return diagnosis.List([]diagnosis.Report{diagnosis.Decode("", encoded)}), wrapError(a.db.path, err)
}
