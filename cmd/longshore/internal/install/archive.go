// SPDX-License-Identifier: Apache-2.0

package install

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// maxSize limits the size of a file and of an archive's unpacked content. It is several
// times the size of a full longshore release.
const maxSize = 512 << 20

// windowsSuffix ends the name of a Windows executable. Every system can lock one.
const windowsSuffix = ".exe"

var errTooLarge = fmt.Errorf("the file or its unpacked content is larger than %d MiB; check that it is a plugin release", maxSize>>20)

// localFile returns a fetcher that copies an executable or unpacks an archive.
func localFile(path string, sum []byte) fetcher {
	return func(ctx context.Context, dir string, _ io.Writer) (lockfile.Origin, error) {
		origin := lockfile.Origin{File: filepath.Base(path)}
		file, err := os.Open(path)
		if err != nil {
			return origin, err
		}
		defer func() { _ = file.Close() }()
		origin.SHA256, err = unpack(ctx, file, dir, origin.File, sum)
		return origin, err
	}
}

// unpack saves r as a file in dir, and returns the file's SHA-256. If sum is not empty, the SHA-256 must
// match it. Only after that check does unpack parse an archive and replace it with the plugins inside.
func unpack(ctx context.Context, r io.Reader, dir, name string, sum []byte) (string, error) {
	path, hash := filepath.Join(dir, name), sha256.New()
	if err := saveExecutable(path, io.TeeReader(&boundedReader{ctx: ctx, r: r}, hash)); err != nil {
		return "", err
	}
	got := hash.Sum(nil)
	if len(sum) > 0 && !bytes.Equal(got, sum) {
		return "", fmt.Errorf("the SHA-256 is %x, expected %x; check the source and its published checksum", got, sum)
	}
	return hex.EncodeToString(got), extractIfArchive(ctx, path, dir)
}

func isArchiveName(name string) bool {
	return strings.HasSuffix(name, ".tar.gz") || strings.HasSuffix(name, ".tgz") || strings.HasSuffix(name, ".zip")
}

func extractIfArchive(ctx context.Context, path, dir string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	var magic [2]byte
	// Ignore a short read. Such a file is treated as an executable, and fails later
	// when it is started.
	_, _ = file.ReadAt(magic[:], 0)
	_ = file.Close() // Windows cannot rename an open file
	isZip := string(magic[:]) == "PK"
	if !isZip && string(magic[:]) != "\x1f\x8b" {
		return nil
	}
	archive := filepath.Join(dir, ".archive") // its own name may be that of a plugin inside
	if err := replace(archive, path); err != nil {
		return err
	}
	if file, err = os.Open(archive); err != nil {
		return err
	}
	if isZip {
		err = extractZip(ctx, file, dir)
	} else {
		err = extractTar(ctx, file, dir)
	}
	return errors.Join(err, file.Close(), os.Remove(archive))
}

// extractTar writes the plugins of a .tar.gz into dir.
func extractTar(ctx context.Context, r io.Reader, dir string) error {
	unzipped, err := gzip.NewReader(r)
	if err != nil {
		return archiveError(err)
	}
	content := &boundedReader{ctx: ctx, r: unzipped}
	archive, to := tar.NewReader(content), extraction{dir: dir}
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, content) // read to the end, so that gzip verifies its checksum
			return archiveError(err)
		}
		if err != nil {
			return archiveError(err)
		}
		mode := fs.FileMode(h.Mode).Perm()
		if h.Typeflag != tar.TypeReg {
			mode |= fs.ModeIrregular
		}
		if err := to.add(h.Name, uint64(max(h.Size, 0)), mode, archive); err != nil {
			return err
		}
	}
}

// extractZip writes the plugins of a .zip into dir.
func extractZip(ctx context.Context, file *os.File, dir string) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	archive, err := zip.NewReader(file, info.Size())
	if err != nil {
		return archiveError(err)
	}
	to := extraction{dir: dir}
	for _, f := range archive.File {
		content, err := f.Open()
		if err != nil {
			return archiveError(err)
		}
		name := strings.ReplaceAll(f.Name, `\`, "/") // Windows PowerShell writes backslashes
		err = to.add(name, f.UncompressedSize64, f.Mode(), &boundedReader{ctx: ctx, r: content})
		_ = content.Close() // reading has reported any error
		if err != nil {
			return err
		}
	}
	return nil
}

// extraction writes the plugins among an archive's entries into dir. It creates no directories or links.
type extraction struct {
	dir      string
	declared uint64 // the sum of the entries' sizes; a sparse entry unpacks to more bytes than are read
}

func (e *extraction) add(path string, size uint64, mode fs.FileMode, content io.Reader) error {
	if !filepath.IsLocal(path) {
		return fmt.Errorf("entry %q points outside the archive; do not trust this file", path)
	}
	if size > maxSize-e.declared {
		return errTooLarge
	}
	e.declared += size
	name := filepath.Base(path)
	executable := mode&0o111 != 0 || strings.HasSuffix(name, windowsSuffix)
	if !mode.IsRegular() || !executable || !strings.HasPrefix(name, handshake.FilePrefix) {
		return nil
	}
	err := saveExecutable(filepath.Join(e.dir, name), content)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("the archive contains %q twice; unpack it and install one of them", name)
	}
	return archiveError(err)
}

func archiveError(err error) error {
	if disk, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("unpack %q: %w", disk.Path, disk.Err)
	}
	if err == nil || errors.Is(err, errTooLarge) {
		return err
	}
	return fmt.Errorf("the archive is damaged or not a .tar.gz or .zip: %w; download it again", err)
}

func saveExecutable(path string, r io.Reader) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, r)
	return errors.Join(err, file.Close())
}

// boundedReader fails after maxSize bytes or when its context ends.
type boundedReader struct {
	ctx  context.Context
	r    io.Reader
	read int
}

func (b *boundedReader) Read(p []byte) (int, error) {
	if b.ctx.Err() != nil {
		return 0, context.Cause(b.ctx)
	}
	n, err := b.r.Read(p)
	b.read += n
	if b.read > maxSize {
		return 0, errTooLarge
	}
	return n, err
}
