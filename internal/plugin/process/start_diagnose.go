// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bufio"
	"debug/elf"
	"debug/macho"
	"debug/pe"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

func diagnoseExec(path string, err error) *startProblem {
	f := &startProblem{err: err}
	switch {
	case errors.Is(err, unix.ENOEXEC), errors.Is(err, badArchitecture):
		f.reason, f.fix = diagnoseFormat(path)
	case errors.Is(err, unix.EACCES) && isNoexecMount(path):
		f.reason = "the file system is mounted noexec"
		f.fix = "install it elsewhere, or mount that file system without noexec"
	case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
		f.reason = "permission to execute the file was denied"
		f.fix = "check the file's permissions and the system's security policy"
	case errors.Is(err, unix.ENOENT) && checkExecutable(path) == nil:
		f.reason = fmt.Sprintf("interpreter %s does not exist", interpreter(path))
		f.fix = "install the interpreter, or a plugin that is built for this system"
	case errors.Is(err, unix.ENOENT):
		f.reason = "the file was removed during startup"
		f.fix = "reinstall the plugin and retry"
	case errors.Is(err, unix.ETXTBSY):
		f.reason = "the file is still being written"
		f.fix = "retry when the installation has finished"
	case errors.Is(err, unix.E2BIG):
		f.reason = "the environment is too large"
		f.fix = "pass fewer environment variables to the plugin"
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.ENOMEM):
		f.reason = "cannot create a process: " + err.Error()
		f.fix = "raise the limits on processes and memory"
	case errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE):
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
		return fmt.Sprintf("the file is a Windows binary, but this system is %s", platform), rebuild
	}
	if info, err := os.Stat(path); err == nil && info.Size() == 0 {
		return "the file is empty", "reinstall the plugin"
	}
	return "the file is neither a binary nor a script with a #! line", "give the path of the plugin's binary"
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
			name, err := io.ReadAll(io.LimitReader(p.Open(), unix.PathMax))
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
	line, _ := bufio.NewReader(io.LimitReader(f, unix.PathMax)).ReadString('\n')
	line, ok := strings.CutPrefix(line, "#!")
	if fields := strings.Fields(line); ok && len(fields) > 0 {
		return fields[0]
	}
	return unknown
}
