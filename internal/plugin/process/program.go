// SPDX-License-Identifier: Apache-2.0

package process

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// startProblem is the reason for a startup failure, with its fix. Options.startError
// converts it to a *StartError.
type startProblem struct {
	reason string
	fix    string
	err    error
}

// program is a plugin executable that has passed all checks.
type program struct {
	path     string
	linkedAs string   // the child's name, if the executable is the host's own
	file     *os.File // nil unless the checksum was verified
}

// checksumPrefix names the hash algorithm, so that others can be added.
const checksumPrefix = "sha256:"

var errChecksum = errors.New("checksum mismatch")

// openProgram checks that a file is executable, and verifies its checksum unless that
// is empty.
func openProgram(path, checksum string) (*program, *startProblem) {
	if problem := checkExecutable(path); problem != nil {
		return nil, problem
	}
	if checksum == "" {
		return &program{path: path}, nil
	}
	if !ValidChecksum(checksum) {
		return nil, &startProblem{
			reason: fmt.Sprintf("%q is not a valid checksum", checksum),
			fix:    "write it as sha256: and 64 hexadecimal digits", err: errChecksum,
		}
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, &startProblem{
			reason: "cannot verify the checksum: " + errorText(err),
			fix:    "make the file readable", err: err,
		}
	}
	got, err := checksumOf(file)
	if err != nil {
		_ = file.Close()
		return nil, &startProblem{reason: "cannot verify the checksum: " + errorText(err), err: err}
	}
	if !strings.EqualFold(got, checksum) {
		_ = file.Close()
		return nil, &startProblem{
			reason: fmt.Sprintf("the file's checksum is %s, expected %s", got, checksum),
			fix:    "install the release that the checksum belongs to, or correct the checksum", err: errChecksum,
		}
	}
	return &program{path: path, file: file}, nil
}

// ValidChecksum reports whether checksum has the format of Options.Checksum.
func ValidChecksum(checksum string) bool {
	digits, ok := strings.CutPrefix(checksum, checksumPrefix)
	sum, err := hex.DecodeString(digits)
	return ok && err == nil && len(sum) == sha256.Size
}

// Checksum returns a file's checksum in the format of Options.Checksum.
func Checksum(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // a close error cannot affect data already read
	return checksumOf(file)
}

func checksumOf(r io.Reader) (string, error) {
	hash := sha256.New()
	if _, err := io.Copy(hash, r); err != nil {
		return "", err
	}
	return checksumPrefix + hex.EncodeToString(hash.Sum(nil)), nil
}

func (p *program) close() {
	if p.file != nil {
		_ = p.file.Close()
	}
}

// checkExecutable looks for reasons why a file cannot be executed, without running it.
// It returns nil if it finds none.
func checkExecutable(path string) *startProblem {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		problem := diagnoseStat(path, err)
		problem.err = err
		return problem
	case info.IsDir():
		return &startProblem{reason: "the path is a directory", fix: "give the path of the plugin's binary"}
	case !info.Mode().IsRegular():
		return &startProblem{reason: "the path is not a regular file but " + fileKind(info.Mode()), fix: "give the path of the plugin's binary"}
	}
	return checkPermission(path, info.Mode())
}

func fileKind(m os.FileMode) string {
	switch {
	case m&os.ModeNamedPipe != 0:
		return "a named pipe"
	case m&os.ModeSocket != 0:
		return "a socket"
	case m&os.ModeDevice != 0:
		return "a device"
	default:
		return "a special file"
	}
}
