// SPDX-License-Identifier: Apache-2.0

package process

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	relockFix = "reinstall the locked build, or accept this one with: " + lockfile.Command
	syncFix   = "install the locked build with: " + lockfile.SyncCommand
)

// openWithLockFile calls openProgram with the checksum from the lock file, so that a modified
// executable never runs.
func (o Options) openWithLockFile(path string) (*program, *startProblem) {
	if o.Lock == nil {
		return openProgram(path, o.Checksum)
	}
	sum, problem := o.lockedChecksum()
	if problem != nil {
		return nil, problem
	}
	p, problem := openProgram(path, sum)
	if problem != nil && errors.Is(problem.err, errChecksum) {
		locked := o.Lock.Plugins[o.Name]
		problem.reason = fmt.Sprintf("the plugin is not the locked build of %q: %s", cmp.Or(locked.Source, locked.Version), problem.reason)
		problem.fix = relockFix
		if o.Path == "" {
			problem.fix = syncFix + "; or accept this one with: " + lockfile.Command
		}
	}
	return p, problem
}

// findLocked opens the build that the lock file pins, wherever it is installed. It returns nil if that
// build is missing, or if the plugin is not looked up by name.
func (o Options) findLocked() *program {
	if o.Lock == nil || o.Path != "" {
		return nil
	}
	sum, problem := o.lockedChecksum()
	if problem != nil {
		return nil
	}
	return openBuild(o.Name, sum)
}

func (o Options) lockedChecksum() (string, *startProblem) {
	locked, ok := o.Lock.Plugins[o.Name]
	sum := locked.Checksums[lockfile.Platform]
	switch {
	case !ok:
		return "", &startProblem{reason: "the plugin is not in the lock file", fix: "add it with: " + lockfile.Command}
	case sum == "":
		return "", &startProblem{reason: "the lock file has no checksum for " + lockfile.Platform, fix: "add it with: " + lockfile.Command}
	case locked.Protocol != handshake.Version:
		return "", &startProblem{
			reason: fmt.Sprintf("the lock file requires plugin protocol %d, but this host uses %d", locked.Protocol, handshake.Version),
			fix:    "use a matching longshore, or run: " + lockfile.Command,
		}
	case o.Checksum != "" && !strings.EqualFold(o.Checksum, sum):
		return "", &startProblem{reason: "the endpoint's checksum differs from the lock file's", fix: "remove the endpoint's checksum, or run: " + lockfile.Command}
	}
	return sum, nil
}

// checkDescription compares a running plugin's name and capabilities with the expected
// name and the lock file. A matching checksum does not guarantee the capabilities,
// because a script can load other files.
func (o Options) checkDescription(d *transportpb.DescribeResponse) *startProblem {
	switch {
	case o.anyName && !ValidName(d.GetName()):
		return &startProblem{reason: fmt.Sprintf("the plugin reports the invalid name %q", d.GetName()), fix: "report it to the transport's author"}
	case !o.anyName && d.GetName() != o.Name:
		return &startProblem{
			reason: fmt.Sprintf("the plugin implements transport %q", d.GetName()),
			fix:    "install the correct plugin under this file name",
		}
	case o.Lock != nil:
		if lost := o.Lock.Plugins[o.Name].Lost(lockfile.Capabilities(d)); len(lost) > 0 {
			return &startProblem{reason: fmt.Sprintf("the plugin has lost the locked capabilities %q", lost), fix: relockFix}
		}
	}
	return nil
}
