// SPDX-License-Identifier: Apache-2.0

package install

import (
	"archive/tar"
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

func extractIfArchive(ctx context.Context, path, dir string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	var magic [2]byte
	// Ignore a short read. Such a file is treated as an executable, and fails later
	// when it is started.
	_, _ = file.ReadAt(magic[:], 0)
	switch string(magic[:]) {
	case "PK":
		return errors.New("zip archives are not supported; unpack it and install the executable")
	case "\x1f\x8b":
		return errors.Join(os.Remove(path), extract(ctx, file, dir))
	}
	return nil
}

// extract writes the plugins of a .tar.gz into dir. It creates no directories or links.
func extract(ctx context.Context, r io.Reader, dir string) error {
	unzipped, err := gzip.NewReader(r)
	if err != nil {
		return archiveError(err)
	}
	content := &boundedReader{ctx: ctx, r: unzipped}
	archive := tar.NewReader(content)
	// Count the declared sizes too, because a sparse entry unpacks to more bytes than
	// are read.
	remaining := int64(maxSize)
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, content) // read to the end, so that gzip verifies its checksum
			return archiveError(err)
		}
		if err != nil {
			return archiveError(err)
		}
		if !filepath.IsLocal(h.Name) {
			return fmt.Errorf("entry %q points outside the archive; do not trust this file", h.Name)
		}
		remaining -= max(h.Size, 0)
		if remaining < 0 {
			return errTooLarge
		}
		name := filepath.Base(h.Name)
		if h.Typeflag != tar.TypeReg || h.Mode&0o111 == 0 || !strings.HasPrefix(name, handshake.FilePrefix) {
			continue
		}
		if err := saveExecutable(filepath.Join(dir, name), archive); errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("the archive contains %q twice; unpack it and install one of them", name)
		} else if err != nil {
			return archiveError(err)
		}
	}
}

func archiveError(err error) error {
	if disk, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("unpack %q: %w", disk.Path, disk.Err)
	}
	if err == nil || errors.Is(err, errTooLarge) {
		return err
	}
	return fmt.Errorf("the archive is damaged or not a .tar.gz: %w; download it again", err)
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
