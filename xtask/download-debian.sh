#!/bin/sh
# Downloads a package of another Debian suite into the working directory, and leaves the system's lists unchanged:
# sh download-debian.sh deb|deb-src SUITE PACKAGE
set -eu

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# shellcheck disable=SC2016 # apt expands it
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -m1 '/debian/$' || echo http://deb.debian.org/debian)
# The index of unstable expires after a week, and a mirror may be older.
echo "$1 [check-valid-until=no] $mirror $2 main" > "$work/sources.list"
mkdir -p "$work/lists/partial"

case $1 in
    deb) download="download $3/$2" ;;
    *) download="source --download-only $3" ;;
esac
for verb in update "$download"; do
    # shellcheck disable=SC2086 # several words
    apt-get -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=- \
        -o Dir::State::Lists="$work/lists" -o Dir::Cache="$work" -o APT::Sandbox::User="$(id -un)" $verb
done
