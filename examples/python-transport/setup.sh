#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# setup.sh DIR installs the requirements and generated protocol code into DIR, and
# writes the launcher DIR/longshore-transport-sqlite. It skips up-to-date steps.
set -eu

fail() {
	echo "setup.sh: $*" >&2
	exit 1
}

[ $# -eq 1 ] || fail "give one folder: setup.sh DIR"
here=$(cd "$(dirname "$0")" && pwd)
proto=${LONGSHORE_PROTO:-$here/../../pluginapi/proto}
transport=longshore/transport/v1/transport.proto
python=${PYTHON:-python3}

[ -f "$proto/$transport" ] || fail "$proto/$transport is not there; set LONGSHORE_PROTO to the folder of the protocol"
command -v "$python" >/dev/null || fail "$python is not there; install it (Debian, Ubuntu: apt-get install python3 python3-venv)"
"$python" -c 'import sys; sys.exit(sys.version_info < (3, 14))' ||
	fail "$("$python" -V) is too old; install Python 3.14 or newer, or set PYTHON to one"
"$python" -c 'import sqlite3' || fail "$python has no module sqlite3; install a Python that has it"

mkdir -p "$1"
dir=$(cd "$1" && pwd)
python=$("$python" -c 'import sys; print(sys.executable)') # resolve shims
stamp=$(cat "$here/requirements.txt" "$here/setup.sh" "$proto/$transport" | cksum; echo "$python $("$python" -V) $here")
if [ -x "$dir/longshore-transport-sqlite" ] && [ "$(cat "$dir/stamp")" = "$stamp" ]; then
	exit 0
fi

# Install into a private directory with any available pip. Debian ships Python without
# pip, even in virtual environments.
work=$(mktemp -d "$dir/setup.XXXXXX")
trap 'rm -rf "$work"' EXIT
pip=$python
if ! "$pip" -m pip --version >/dev/null 2>&1; then
	"$python" -m venv "$work/venv" >"$work/log" 2>&1 || {
		cat "$work/log" >&2
		fail "$python has neither pip nor venv; install one (Debian, Ubuntu: apt-get install python3-venv)"
	}
	pip=$work/venv/bin/python
fi
"$pip" -m pip install --quiet --disable-pip-version-check --no-input --root-user-action ignore --target "$work/lib" -r "$here/requirements.txt" ||
	fail "pip cannot install what $here/requirements.txt names; its reason stands above"
PYTHONPATH=$work/lib "$python" -m grpc_tools.protoc -I "$proto" --python_out="$work/lib" --grpc_python_out="$work/lib" "$transport"

# The launcher ignores signals before Python starts. With exec, Python itself receives
# signals and detects the host's death.
cat >"$work/launcher" <<EOF
#!/bin/sh
trap '' INT TERM HUP PIPE
PYTHONPATH='$dir/lib' exec '$python' '$here/sqlite_transport.py' "\$@"
EOF
chmod +x "$work/launcher"
rm -rf "$dir/lib"
mv "$work/lib" "$dir/lib"
mv "$work/launcher" "$dir/longshore-transport-sqlite"
printf '%s\n' "$stamp" >"$dir/stamp"
