// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/childproc"
)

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
	usage := resourceUsage{children: childproc.Descendants(pid)}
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
