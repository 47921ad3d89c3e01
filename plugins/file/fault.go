// SPDX-License-Identifier: Apache-2.0

package file

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strconv"
	"syscall"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
	"github.com/longshore-go/longshore/plugins/file/internal/writer"
)

// faultOf converts a file error to a fault for the operation op. It returns an existing
// *core.Fault unchanged.
func faultOf(op string, err error) *core.Fault {
	if f, ok := errors.AsType[*core.Fault](err); ok {
		return f
	}
	f := &core.Fault{Code: core.FaultUnavailable, Message: op + ": " + err.Error()}
	if d := classify(f, err); d != (core.Diagnostic{}) {
		f.Message, d.Message = op, cmp.Or(d.Message, err.Error())
		f.Diagnostics = []core.Diagnostic{d}
	}
	return f
}

// classify sets f.Code from err. If it knows how to fix the error, it returns a
// diagnostic with the fix and the setting involved.
func classify(f *core.Fault, err error) core.Diagnostic {
	switch {
	case is[*reader.PositionError](err):
		f.Code = core.FaultInvalid
		return core.Diagnostic{Path: "start", Fix: "start at most one past the last sequence, or at the end"}
	case is[*reader.Problem](err):
		p, _ := errors.AsType[*reader.Problem](err)
		f.Code = problemCode(p)
	case is[*segment.NotStreamError](err):
		f.Code = core.FaultInvalid
		return core.Diagnostic{Path: "path", Fix: "give the path of a stream file; nothing was written to this one"}
	case is[*segment.LockedError](err):
		f.Code = core.FaultConflict
		return lockedDiagnostic(err)
	case is[*writer.LimitError](err):
		f.Code = core.FaultExhausted
		if e, _ := errors.AsType[*writer.LimitError](err); !e.FitsEmptyFile() {
			f.Code = core.FaultTooLarge
			return core.Diagnostic{Path: "max_bytes", Fix: "raise it, or send less"}
		}
		return core.Diagnostic{Path: "max_bytes", Fix: "raise it, set rotate, or use another file"}
	case errors.Is(err, writer.ErrTooManyKeys):
		f.Code = core.FaultExhausted
		return core.Diagnostic{Path: "max_keys", Fix: "raise it, or put the varying part of the key in a header"}
	case is[*writer.ExhaustedError](err):
		f.Code = core.FaultExhausted
		return core.Diagnostic{Path: "path", Fix: "use another file"}
	case is[*writer.ExternalChangeError](err):
		f.Code = core.FaultConflict
		return core.Diagnostic{Path: "path", Fix: "stop the other writer and restart"}
	case is[*writer.NameTakenError](err):
		f.Code = core.FaultConflict
		return core.Diagnostic{Path: "path", Fix: "move that file away"}
	case is[*writer.TornError](err):
		f.Code = core.FaultInvalid
		return core.Diagnostic{Path: "torn_tail", Fix: "set it to cut, or repair the file"}
	case is[*writer.DamagedError](err):
		f.Code = core.FaultInvalid
		return core.Diagnostic{Path: "path", Fix: "repair the file or use another one; nothing was written to this one"}
	case syserr.Is(err, syscall.EISDIR):
		f.Code = core.FaultInvalid
		return core.Diagnostic{Path: "path", Fix: "add the name of the file, as in orders.ss"}
	case errors.Is(err, fs.ErrNotExist):
		f.Code = core.FaultNotFound
		return core.Diagnostic{Path: "path", Fix: "create the missing file or directory"}
	case errors.Is(err, osfile.ErrBusy):
		return core.Diagnostic{Path: "path", Fix: "close the other program that has the file open"}
	case errors.Is(err, fs.ErrPermission), syserr.Is(err, syscall.EROFS):
		f.Code = core.FaultDenied
		return core.Diagnostic{Path: "path", Fix: "give this user read and write access to the file and its directory"}
	case syserr.Is(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG):
		f.Code = core.FaultExhausted
		if is[*writer.WriteError](err) {
			return core.Diagnostic{Fix: "free disk space; publishing then resumes automatically"}
		}
		return core.Diagnostic{Fix: "free disk space"}
	case errors.Is(err, context.DeadlineExceeded):
		f.Code = core.FaultTimeout
	case errors.Is(err, context.Canceled):
		f.Code = core.FaultCanceled
	case errors.Is(err, reader.ErrClosed), errors.Is(err, writer.ErrClosed):
		f.Code = core.FaultClosed
	}
	return core.Diagnostic{}
}

// lockedDiagnostic returns a diagnostic that names the process that has locked the file
// for writing. err must wrap a *segment.LockedError.
func lockedDiagnostic(err error) core.Diagnostic {
	e, _ := errors.AsType[*segment.LockedError](err)
	holder := cmp.Or(e.Owner, "another owner")
	if e.PID != 0 {
		holder += " in process " + strconv.Itoa(e.PID)
	}
	return core.Diagnostic{
		Path:    "path",
		Message: holder + " holds the lock on " + e.Path + ", which is exclusive",
		Fix:     "let one endpoint write the path, or give each its own",
	}
}

// is reports whether err is or wraps a T.
func is[T error](err error) bool {
	_, ok := errors.AsType[T](err)
	return ok
}

// reportOf converts a problem that the reader found to a report for the host.
func reportOf(p *reader.Problem) pluginapi.Report {
	return pluginapi.Report{
		Fault:    &core.Fault{Code: problemCode(p), Message: p.Error()},
		Position: p.Path + " at offset " + strconv.FormatInt(p.Offset, 10),
	}
}

// problemCode returns the fault code for a reader problem.
func problemCode(p *reader.Problem) core.FaultCode {
	if p.Kind == reader.Gone {
		return core.FaultNotFound
	}
	return core.FaultInvalid
}
