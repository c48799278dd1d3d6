#!/bin/sh
# Completes a release of OTP that micromamba has installed, and links to its programs: sh install-otp.sh RELEASE FOLDER
set -eu

download=$(dirname "$0")/download-debian.sh
mkdir -p "$2/lib"
cd "$2"

from_debian() {
    sh "$download" deb "$1" "$2"
    dpkg-deb --extract "$2"_*.deb .
    rm "$2"_*.deb
}

if [ "$1" = 25 ]; then
    ln -sf /usr/lib/erlang /usr/lib/elixir lib/
else
    # A Mix release copies crypto.so, which needs a newer OpenSSL than Debian 12 has.
    crypto=$(echo lib/erlang/lib/crypto-*/priv/lib)
    cp lib/libcrypto.so.3 "$crypto"
    # The file is a hard link into micromamba's cache, so it is replaced and not changed.
    # shellcheck disable=SC2016 # the loader expands it
    bin/patchelf --set-rpath '$ORIGIN' --output crypto.so "$crypto/crypto.so"
    mv crypto.so "$crypto"
fi

if [ ! -e lib/elixir ]; then
    from_debian sid elixir
    mv usr/lib/elixir lib/
fi

rm -rf programs
mkdir programs
for program in dialyzer epmd erl erl_call erlc escript; do ln -s "../lib/erlang/bin/$program" programs/; done
for program in elixir elixirc iex mix; do ln -s "../lib/elixir/bin/$program" programs/; done

# Debian 12's rebar3 doesn't start on OTP 28. On 27 the nodetool of its releases crashes, because escripts are now compiled.
if [ "$1" -ge 27 ]; then
    from_debian trixie rebar3
    mv usr/bin/rebar3 programs/
fi
