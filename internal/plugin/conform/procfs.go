// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"errors"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// descendants returns the ids of all processes descended from pid. It returns nil on
// systems without /proc.
func descendants(pid int) []int {
	children := map[int][]int{}
	entries, _ := os.ReadDir("/proc") // empty on systems without /proc
	for _, e := range entries {
		if child, err := strconv.Atoi(e.Name()); err == nil {
			if parent, _, ok := procStat(child); ok {
				children[parent] = append(children[parent], child)
			}
		}
	}
	all := slices.Clone(children[pid])
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
	}
	return all
}

// isZombie reports whether a process has exited but has not been reaped.
func isZombie(pid int) bool {
	_, state, ok := procStat(pid)
	return ok && (state == 'Z' || state == 'X')
}

// procStat returns the parent and the state of a process (proc(5), stat).
func procStat(pid int) (parent int, state byte, ok bool) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return 0, 0, false
	}
	// Skip the command name, which is in parentheses and may contain any character.
	fields := bytes.Fields(text[bytes.LastIndexByte(text, ')')+1:])
	if len(fields) < 2 {
		return 0, 0, false
	}
	parent, err = strconv.Atoi(string(fields[1]))
	return parent, fields[0][0], err == nil
}

// whyNoProcfs returns a skip reason on systems without /proc, or else "".
func whyNoProcfs() string {
	if runtime.GOOS != "linux" {
		return "a system with /proc; this is " + runtime.GOOS
	}
	return ""
}

// spawnedProcesses returns the descendants of pid, including orphaned ones. It
// recognizes orphans by the LONGSHORE_RUN_DIR in their environment.
func spawnedProcesses(pid int) []int {
	all := descendants(pid)
	runDir := runDirOf(pid)
	if runDir == "" {
		return all
	}
	entries, _ := os.ReadDir("/proc") // empty on systems without /proc
	for _, e := range entries {
		other, err := strconv.Atoi(e.Name())
		if err == nil && other != pid && !slices.Contains(all, other) && runDirOf(other) == runDir {
			all = append(all, other)
		}
	}
	return all
}

// runDirOf returns the LONGSHORE_RUN_DIR of a process, or "" if it is unset or
// unreadable.
func runDirOf(pid int) string {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
	if err != nil {
		return ""
	}
	for entry := range bytes.SplitSeq(text, []byte{0}) {
		if dir, ok := bytes.CutPrefix(entry, []byte(handshake.EnvRunDir+"=")); ok {
			return string(dir)
		}
	}
	return ""
}

func isAlive(pid int) bool {
	return !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) && !isZombie(pid)
}

// resourceUsage is a snapshot of the operating system resources of a process.
type resourceUsage struct {
	fds, sockets int
	files        []string // open regular files and directories
	threads      int
	rss          int64 // resident memory in bytes
	children     []int
}

// readUsage reads the resource usage of pid from /proc. It omits descriptors that close
// during the scan.
func readUsage(pid int) resourceUsage {
	usage := resourceUsage{children: descendants(pid)}
	base := "/proc/" + strconv.Itoa(pid)
	entries, _ := os.ReadDir(base + "/fd") // the process may have exited
	for _, e := range entries {
		to, err := os.Readlink(base + "/fd/" + e.Name())
		if err != nil {
			continue
		}
		usage.fds++
		switch {
		case strings.HasPrefix(to, "socket:"):
			usage.sockets++
		case strings.HasPrefix(to, "/") && !isSystemPath(to):
			usage.files = append(usage.files, to)
		}
	}
	status, _ := os.ReadFile(base + "/status") // the process may have exited
	for line := range bytes.Lines(status) {
		name, value, _ := bytes.Cut(line, []byte(":"))
		number, _, _ := bytes.Cut(bytes.TrimSpace(value), []byte(" "))
		n, err := strconv.ParseInt(string(number), 10, 64)
		switch {
		case err != nil:
		case string(name) == "Threads":
			usage.threads = int(n)
		case string(name) == "VmRSS":
			usage.rss = n << 10 // VmRSS is in KiB
		}
	}
	return usage
}

// isNonblocking reports whether descriptor fd of a process has O_NONBLOCK set. The
// second result is false if /proc is unreadable.
func isNonblocking(pid, fd int) (set, known bool) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/fdinfo/" + strconv.Itoa(fd))
	if err != nil {
		return false, false
	}
	for line := range bytes.Lines(text) {
		if value, ok := bytes.CutPrefix(line, []byte("flags:")); ok {
			flags, err := strconv.ParseInt(string(bytes.TrimSpace(value)), 8, 64)
			return flags&syscall.O_NONBLOCK != 0, err == nil
		}
	}
	return false, false
}

// isSystemPath reports whether path is a device or kernel file. Language runtimes open
// those on their own.
func isSystemPath(path string) bool {
	return strings.HasPrefix(path, "/dev/") || strings.HasPrefix(path, "/proc/") || strings.HasPrefix(path, "/sys/")
}
