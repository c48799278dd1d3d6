#!/bin/sh
# The RUSTC_WRAPPER of `cargo xtask dist --debug`. With these flags in RUSTFLAGS, cargo would compile every crate again.
if [ "${CARGO_BIN_NAME-}" = trunkline ]; then
    exec "$@" -C target-feature=+crt-static -C relocation-model=static -C debuginfo=0
fi
exec "$@"
