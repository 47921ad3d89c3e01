// SPDX-License-Identifier: Apache-2.0

package process

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// A linked transport is compiled into the host's program, which starts itself again to serve it. The child's
// argv[0] is the transport's usual file name.

// envLinked names the transport in the child that serves it. An emulator may replace argv[0], and argv[0] alone
// could be that of a separate plugin.
const envLinked = "LONGSHORE_LINKED"

const linkedFix = "link the transports first thing in main, because earlier code also runs in each plugin, " +
	"without the service's arguments and environment"

// RequestedTransport returns the transport that this process should serve, going by its name or else its environment.
func RequestedTransport() (name string, ok bool) {
	if len(os.Args) > 0 {
		if name, ok := handshake.TransportName(filepath.Base(os.Args[0])); ok {
			return name, true
		}
	}
	name = os.Getenv(envLinked)
	return name, name != ""
}

// BecomeLinked prepares this process to serve a linked transport. Programs that it starts afterwards are not
// taken for plugins.
func BecomeLinked(name string) {
	_ = os.Unsetenv(envLinked) // the variable has a valid name
	showName(handshake.FilePrefix + name)
}

// CheckNotLinkedChild returns an error if this process was started to serve a linked transport. It must then not
// run a host.
func CheckNotLinkedChild() error {
	if os.Getenv(envLinked) != "" {
		return errors.New("this process was started as a plugin, but tried to run a service: " + linkedFix)
	}
	return nil
}

// openLinked opens the running program.
func (o Options) openLinked() (*program, error) {
	path, err := ownExecutable()
	if err != nil {
		return nil, o.startError(path, StageCheck, &startProblem{reason: "cannot find the service's executable: " + errorText(err), err: err})
	}
	p, problem := openProgram(path, o.Checksum)
	if problem != nil {
		if errors.Is(problem.err, errChecksum) { // a program cannot contain its own checksum
			problem.fix = "remove the checksum, because the transport is linked into this program"
		}
		return nil, o.startError(path, StageCheck, problem)
	}
	p.linkedAs = handshake.FilePrefix + o.Name
	return p, nil
}

// earlyExitFix returns the advice for a plugin that ended during its startup.
func (o Options) earlyExitFix() string {
	if o.Linked {
		return "check its output, and " + linkedFix
	}
	return "check its output, and that the file is a longshore plugin"
}
