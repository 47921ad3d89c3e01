// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bufio"
	"debug/elf"
	"debug/macho"
	"debug/pe"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/syserr"
)

// maxPath is the length of the longest path on Linux.
const maxPath = 4096

func diagnoseExec(path string, err error) *startProblem {
	f := &startProblem{err: err}
	switch {
	case syserr.Is(err, syscall.ENOEXEC, badArchitecture):
		f.reason, f.fix = diagnoseFormat(path)
	case syserr.Is(err, syscall.EACCES) && isNoexecMount(path):
		f.reason = "the file system is mounted noexec"
		f.fix = "install it elsewhere, or mount that file system without noexec"
	case syserr.Is(err, syscall.EACCES, syscall.EPERM):
		f.reason = "permission to execute the file was denied"
		f.fix = "check the file's permissions and the system's security policy"
	case syserr.Is(err, syscall.ENOENT) && checkExecutable(path) == nil:
		f.reason = fmt.Sprintf("interpreter %s does not exist", interpreter(path))
		f.fix = "install the interpreter, or a plugin that is built for this system"
	case syserr.Is(err, syscall.ENOENT):
		f.reason = "the file was removed during startup"
		f.fix = "reinstall the plugin and retry"
	case syserr.Is(err, syscall.ETXTBSY):
		f.reason = "the file is still being written"
		f.fix = "retry when the installation has finished"
	case syserr.Is(err, syscall.E2BIG):
		f.reason = "the environment is too large"
		f.fix = "pass fewer environment variables to the plugin"
	case syserr.Is(err, syscall.EAGAIN, syscall.ENOMEM):
		f.reason = "cannot create a process: " + err.Error()
		f.fix = "raise the limits on processes and memory"
	case syserr.Is(err, syscall.EMFILE, syscall.ENFILE):
		f.reason = "too many open files"
		f.fix = "raise the limit on open files"
	default:
		f.reason = "cannot execute the file: " + err.Error()
	}
	return f
}

// diagnoseFormat identifies a file that is not an executable for this system.
func diagnoseFormat(path string) (reason, fix string) {
	const rebuild = "install the plugin that is built for this system"
	platform := runtime.GOOS + "/" + runtime.GOARCH
	if f, err := elf.Open(path); err == nil {
		defer func() { _ = f.Close() }()
		machine := strings.ToLower(strings.TrimPrefix(f.Machine.String(), "EM_"))
		return fmt.Sprintf("the file is an ELF binary for %s (%s), but this system is %s", machine, f.Class, platform), rebuild
	}
	if f, err := macho.Open(path); err == nil {
		defer func() { _ = f.Close() }()
		return fmt.Sprintf("the file is a Mach-O binary for %s, but this system is %s", f.Cpu, platform), rebuild
	}
	if f, err := macho.OpenFat(path); err == nil {
		defer func() { _ = f.Close() }()
		return fmt.Sprintf("the file is a Mach-O binary, but this system is %s", platform), rebuild
	}
	if f, err := pe.Open(path); err == nil {
		defer func() { _ = f.Close() }()
		return fmt.Sprintf("the file is a Windows binary that cannot run on this system, which is %s", platform), rebuild
	}
	if info, err := os.Stat(path); err == nil && info.Size() == 0 {
		return "the file is empty", "reinstall the plugin"
	}
	return "the file is " + notAProgram, "give the path of the plugin's binary"
}

// interpreter returns the interpreter of a script, or the loader of a dynamically
// linked binary.
func interpreter(path string) string {
	const unknown = "(unknown)"
	if f, err := elf.Open(path); err == nil {
		defer func() { _ = f.Close() }()
		for _, p := range f.Progs {
			if p.Type != elf.PT_INTERP {
				continue
			}
			name, err := io.ReadAll(io.LimitReader(p.Open(), maxPath))
			if err == nil {
				return strings.TrimRight(string(name), "\x00")
			}
		}
		return unknown
	}
	f, err := os.Open(path)
	if err != nil {
		return unknown
	}
	defer func() { _ = f.Close() }()
	line, _ := bufio.NewReader(io.LimitReader(f, maxPath)).ReadString('\n')
	line, ok := strings.CutPrefix(line, "#!")
	if fields := strings.Fields(line); ok && len(fields) > 0 {
		return fields[0]
	}
	return unknown
}
