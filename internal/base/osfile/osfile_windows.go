// SPDX-License-Identifier: Apache-2.0

package osfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/internal/base/syserr"
)

// TempDirVariable is the environment variable that sets [os.TempDir].
const TempDirVariable = "TMP"

// How long and how often to retry while another program, such as a virus scanner, has a file open.
const (
	busyTimeout = 500 * time.Millisecond
	busyPoll    = 2 * time.Millisecond
)

var (
	lastStatus = windows.NewLazySystemDLL("ntdll.dll").NewProc("RtlGetLastNtStatus")
	// Before Windows 11, an extension does not make a device's name an ordinary one.
	deviceName = regexp.MustCompile(`(?i)^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[1-9¹²³]) *(\.|$)`)
)

func openFile(path string, flag int, _ fs.FileMode) (*os.File, error) { return open(path, flag, nil) }

func openPrivate(path string, flag int) (*os.File, error) {
	list, err := privateList()
	if err != nil {
		return nil, err
	}
	return open(path, flag, list)
}

func openLike(path string, flag int, model *os.File) (*os.File, error) {
	list, err := windows.GetSecurityInfo(windows.Handle(model.Fd()), windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil && !syserr.Is(err, syscall.ENOTSUP) { // some file systems have no access lists
		return nil, &fs.PathError{Op: "read the access list of", Path: model.Name(), Err: err}
	}
	return open(path, flag, list)
}

// open opens a file with the flags of package os. A new file gets the access list, unless that is nil.
func open(path string, flag int, list *windows.SECURITY_DESCRIPTOR) (*os.File, error) {
	var access uint32
	if flag&os.O_WRONLY == 0 {
		access = windows.FILE_GENERIC_READ
	}
	if flag&(os.O_WRONLY|os.O_RDWR) != 0 {
		access |= windows.FILE_GENERIC_WRITE
	}
	if flag&(os.O_APPEND|os.O_TRUNC) == os.O_APPEND {
		access &^= windows.FILE_WRITE_DATA
	}
	var disposition, options uint32 = windows.OPEN_EXISTING, windows.FILE_ATTRIBUTE_NORMAL
	switch {
	case flag&os.O_EXCL != 0:
		disposition = windows.CREATE_NEW
		options |= windows.FILE_FLAG_OPEN_REPARSE_POINT // do not follow a symbolic link
	case flag&os.O_CREATE != 0:
		disposition = windows.OPEN_ALWAYS
	case access == windows.FILE_GENERIC_READ:
		options |= windows.FILE_FLAG_BACKUP_SEMANTICS // allow a directory
	}
	f, err := createFile(path, access, disposition, options, list)
	if errors.Is(err, windows.ERROR_ACCESS_DENIED) {
		if info, statErr := os.Stat(path); statErr == nil && info.IsDir() && flag&(os.O_WRONLY|os.O_RDWR) != 0 {
			err = syscall.EISDIR
		}
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	if flag&os.O_TRUNC != 0 {
		if err := f.Truncate(0); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, nil
}

// createFile calls CreateFile with all sharing allowed. If the file is being removed, it reports a missing file, or
// waits until it can create a new one.
func createFile(path string, access, disposition, options uint32, list *windows.SECURITY_DESCRIPTOR) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}
	if err := lastStatus.Find(); err != nil { // a later lookup could overwrite the status
		return nil, err
	}
	runtime.LockOSThread() // the status belongs to the thread
	defer runtime.UnlockOSThread()
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	attributes := windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: list}
	for start := time.Now(); ; time.Sleep(busyPoll) {
		handle, err := windows.CreateFile(name, access, share, &attributes, disposition, options, 0)
		if err == nil {
			return os.NewFile(uintptr(handle), path), nil
		}
		status, _, _ := lastStatus.Call()
		switch {
		case errors.Is(err, windows.ERROR_SHARING_VIOLATION):
			return nil, busy(err)
		case !errors.Is(err, windows.ERROR_ACCESS_DENIED) || windows.NTStatus(status) != windows.STATUS_DELETE_PENDING:
			return nil, err
		case disposition == windows.OPEN_EXISTING:
			return nil, windows.ERROR_FILE_NOT_FOUND
		case time.Since(start) > busyTimeout:
			return nil, busy(windows.ERROR_DELETE_PENDING)
		}
	}
}

// privateList returns an access list that inherits nothing, and gives full access to this user, the system and
// administrators.
func privateList() (*windows.SECURITY_DESCRIPTOR, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, fmt.Errorf("look up the current user: %w", err)
	}
	return windows.SecurityDescriptorFromString("D:P(A;;FA;;;" + user.User.Sid.String() + ")(A;;FA;;;SY)(A;;FA;;;BA)")
}

func makePrivate(path string) error {
	list, err := privateList()
	if err != nil {
		return err
	}
	f, err := openAny(path, windows.READ_CONTROL|windows.WRITE_DAC)
	if err == nil {
		err = errors.Join(setList(f, list), f.Close())
	}
	if err != nil && !syserr.Is(err, syscall.ENOTSUP) {
		return &fs.PathError{Op: "set the access list of", Path: path, Err: err}
	}
	return nil
}

// CopyAccess gives an existing file the access list of model. It fails if the file belongs to a stranger, who
// could change the list back.
func CopyAccess(path string, model *os.File) error {
	const parts = windows.OWNER_SECURITY_INFORMATION | windows.DACL_SECURITY_INFORMATION
	want, err := windows.GetSecurityInfo(windows.Handle(model.Fd()), windows.SE_FILE_OBJECT, parts)
	if syserr.Is(err, syscall.ENOTSUP) {
		return nil
	}
	if err == nil {
		err = setAccess(path, want)
	}
	if err != nil {
		return &fs.PathError{Op: "set the access list of", Path: path, Err: err}
	}
	return nil
}

func setAccess(path string, want *windows.SECURITY_DESCRIPTOR) error {
	f, err := openAny(path, windows.READ_CONTROL|windows.WRITE_DAC)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // nothing was written
	has, err := windows.GetSecurityInfo(windows.Handle(f.Fd()), windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION)
	if err != nil {
		return err
	}
	owner, _, ownerErr := has.Owner()
	modelOwner, _, modelErr := want.Owner()
	user, userErr := windows.GetCurrentProcessToken().GetTokenUser()
	if err := errors.Join(ownerErr, modelErr, userErr); err != nil {
		return err
	}
	isRoot := owner.IsWellKnown(windows.WinBuiltinAdministratorsSid) || owner.IsWellKnown(windows.WinLocalSystemSid)
	if !isRoot && !owner.Equals(modelOwner) && !owner.Equals(user.User.Sid) {
		return errors.New("the file belongs to another user; take ownership of it, or run as that user")
	}
	return setList(f, want)
}

// setList replaces a file's access list, and stops it from inheriting its directory's.
func setList(f *os.File, list *windows.SECURITY_DESCRIPTOR) error {
	const parts = windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION
	return windows.SetKernelObjectSecurity(windows.Handle(f.Fd()), parts, list)
}

// openAny opens an existing file or directory.
func openAny(path string, access uint32) (*os.File, error) {
	return createFile(path, access, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS, nil)
}

func stat(path string) (fs.FileInfo, error) {
	f, err := openAny(path, windows.FILE_READ_ATTRIBUTES)
	if err != nil {
		return nil, &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	info, err := f.Stat()
	return info, errors.Join(err, f.Close())
}

func busy(err error) error { return fmt.Errorf("%w (%w)", err, ErrBusy) }

// retryWhileBusy repeats a rename or removal until busyTimeout, while another program may be preventing it.
func retryWhileBusy(change func() error) error {
	for start := time.Now(); ; time.Sleep(busyPoll) {
		switch err := change(); {
		case !syserr.Is(err, windows.ERROR_SHARING_VIOLATION, windows.ERROR_ACCESS_DENIED):
			return err
		case time.Since(start) > busyTimeout:
			return busy(err)
		}
	}
}

func rename(from, to string) error {
	return retryWhileBusy(func() error { return os.Rename(from, to) })
}

func remove(path string) error {
	return retryWhileBusy(func() error { return unlink(path) })
}

// unlink uses os.Root, which asks for POSIX semantics. With os.Remove, they depend on the version of Windows.
func unlink(path string) error {
	dir, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return os.Remove(path) // this user may not be allowed to list the directory
	}
	err = dir.Remove(filepath.Base(path))
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = &fs.PathError{Op: "remove", Path: path, Err: e.Err}
	}
	_ = dir.Close() // nothing was written
	return err
}

func openDirToSync(dir string) (*os.File, error) {
	d, err := openAny(dir, windows.FILE_WRITE_DATA) // FlushFileBuffers needs write access
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: dir, Err: err}
	}
	return d, nil
}

func writable(path string) error {
	f, err := openAny(path, windows.FILE_WRITE_DATA) // for a directory, this is the right to add a file
	if err != nil {
		return err
	}
	return f.Close()
}

func writableDir(dir string) error {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return windows.ERROR_DIRECTORY
	}
	return writable(dir)
}

func checkName(name string) error {
	// A colon would not fail, but would name a hidden stream of another file.
	switch i := strings.IndexFunc(name, func(r rune) bool { return r < ' ' || strings.ContainsRune(`<>:"|?*`, r) }); {
	case i >= 0:
		return fmt.Errorf("contains %q, which Windows does not allow in a file name", name[i])
	case strings.HasSuffix(name, "."), strings.HasSuffix(name, " "):
		return errors.New("ends with a dot or a space, which Windows drops from a file name")
	case deviceName.MatchString(name):
		return errors.New("is the name of a device on Windows")
	}
	return nil
}
