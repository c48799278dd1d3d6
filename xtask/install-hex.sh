#!/bin/sh
# Installs Hex into a folder for MIX_ARCHIVES, in place of what it holds: sh install-hex.sh FOLDER
#
# Debian 12 has no Hex, so this compiles the source of Debian 13's.
set -eu

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

sh "$(dirname "$0")/download-debian.sh" deb-src trixie erlang-hex
mkdir source
tar -xf erlang-hex_*.orig.tar.* -C source --strip-components=1
cd source
# This is Hex 2.0, whose limit of 8 MiB is too small for the binary. It gets the limit of Hex 2.2.0 and of hex.pm.
sed -i 's/tarball_max_size => 8 \*/tarball_max_size => 16 */' src/mix_hex_core.erl
LANG=C.UTF-8 MIX_ENV=prod MIX_ARCHIVES="$work/archives" mix 'do' archive.build + archive.install --force
rm -rf "$1"
mkdir -p "$(dirname "$1")"
mv "$work/archives" "$1"
