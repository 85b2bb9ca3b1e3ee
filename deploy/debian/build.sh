#!/bin/sh
# build.sh BUILD: builds the packages violin and violin-guest from this repository into the folder BUILD.
#
# The version is the program's, with the number of commits and the commit, so that a later build is an upgrade.
set -e
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
mkdir -p "$1"
build=$(cd "$1" && pwd)
tree=$build/deb/tree

version=$(sed -n 's/.*VIOLIN_VERSION "\(.*\)"/\1/p' "$root/peer/base/version.h")
date=$(date -R)
from="Built from the source of version $version."
before_release=
if git -C "$root" rev-parse HEAD >/dev/null 2>&1; then
    if [ "$(git -C "$root" rev-parse --is-shallow-repository)" = true ]; then
        echo "This clone lacks the history, from which the package's version is made: git fetch --unshallow" >&2
        exit 1
    fi
    commit=$(git -C "$root" rev-parse --short=7 HEAD)
    version=$version+git$(git -C "$root" rev-list --count HEAD).$commit
    before_release=$(git -C "$root" rev-list 526b7712^..53778e4e^ | cut -c1-7 | paste -s -d' ') # see violin.preinst
    date=$(git -C "$root" log -1 --format=%cD)
    from="Built from commit $commit."
    if [ -n "$(git -C "$root" status --porcelain --untracked-files=no)" ]; then # each such build may differ
        version=$version.$(date -u +%Y%m%d%H%M%S)
        from="Built from commit $commit with changes."
    fi
fi
xen=$(sed -n 's/^Version: *\([0-9]*\.[0-9]*\).*/\1/p' "$(pkg-config --variable=pcfiledir xenlight)/xenlight.pc")
needs=$(sed '/^# package/,$d; /^#/d; /^gcc$/d; /^make$/d' "$root/deploy/packages.txt" | paste -s -d, | sed 's/,/, /g')

rm -rf "$tree"
mkdir -p "$tree"
cp -r "$here" "$tree/debian"
rm "$tree/debian/build.sh"
sed -i "s/@XEN@/$xen/g; s/@BUILD@/$needs/; s/@BEFORE_RELEASE@/$before_release/" "$tree"/debian/control "$tree"/debian/violin.preinst
cat >"$tree/debian/changelog" <<END
violin ($version) unstable; urgency=medium

  * $from

 -- The Violin authors <violin@packages.example.org>  $date
END

cd "$tree"
# The compiler writes names without the repository's folder into the objects, and so into their lists of headers.
# make must know the objects by the same names.
export SOURCE="$root" OBJECTS="${build#"$root"/}/deb/objects" DEB_BUILD_OPTIONS="noautodbgsym $DEB_BUILD_OPTIONS"
if ! dpkg-buildpackage -b -us -uc >"$build/deb/log" 2>&1; then
    tail -n 40 "$build/deb/log" >&2
    exit 1
fi
rm -f "$build"/violin_*.deb "$build"/violin-guest_*.deb
mv "$build"/deb/violin*_"$version"_*.deb "$build"
ls "$build"/violin*.deb
