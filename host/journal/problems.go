// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"io"
	"os"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
)

// A host's problems are in its lock file, which works while the database does not, and keeps
// handlers' errors out of the database and its backups.

// PostProblems is for use by package host only. It stores what [Admin.Problems] reads.
func (j *Journal) PostProblems(encoded []byte) error {
	if _, err := j.lock.WriteAt(encoded, 0); err != nil {
		return err
	}
	return j.lock.Truncate(int64(len(encoded)))
}

// Problems returns the worst few problems of the running host, about 5 s late, or none if no host
// is running. It leaves out those that the journal's contents show, such as dead letters.
func (a *Admin) Problems(context.Context) ([]host.Problem, error) {
	if running, err := a.HostRunning(); err != nil || !running {
		return nil, err
	}
	f, err := os.Open(a.db.path + lockSuffix)
	if err != nil {
		return nil, wrapError(a.db.path, err)
	}
	defer func() { _ = f.Close() }() // it was only read
	encoded, err := io.ReadAll(io.LimitReader(f, diagnosis.MaxBytes))
	return diagnosis.List([]diagnosis.Report{diagnosis.Decode("", encoded)}), wrapError(a.db.path, err)
}
