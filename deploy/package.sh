#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Makes Debian packages of this checkout, for the Debian it runs on: oskr, liboskr1, liboskr-dev.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# What DPDK's own packages are built for. Faster code for newer CPUs is chosen at run time.
march=corei7
build=$here/build-package
output=$here/build-package/packages

usage()
{
	cat <<-END
	Usage: deploy/package.sh [--output DIR] [--build DIR]

	Makes Debian packages of this checkout: the programs (oskr), the library (liboskr1)
	and what programs are built with (liboskr-dev). Install them with
	apt install DIR/*.deb (docs/operating/installing.md).

	  --output DIR   where the packages go (build-package/packages)
	  --build DIR    the build folder, which later runs use again (build-package)
	  -h, --help     this text

	Exit status: 0 the packages are there; 1 a step failed; 2 a bad option, or tools
	are missing.
	END
}

refuse()
{
	echo "package: $* (-h lists the options)" >&2
	exit 2
}

# Between releases the date and commit, so that later ones replace earlier ones.
version_find()
{
	local released
	released=$(meson introspect --projectinfo "$build" |
		python3 -c 'import json, sys; print(json.load(sys.stdin)["version"])')
	if ! git -C "$here" rev-parse --verify -q HEAD >/dev/null ||
		git -C "$here" describe --exact-match --match "v$released" >/dev/null 2>&1; then
		echo "$released"
	else
		echo "$released~git$(TZ=UTC git -C "$here" log -1 --date=format-local:%Y%m%d.%H%M%S \
			--format=%cd.%h)"
	fi
}

while (($# > 0)); do
	case $1 in
	--output | --build)
		[[ -n ${2:-} ]] || refuse "$1 needs a folder"
		declare "${1#--}=$(realpath -m -- "$2")"
		shift
		;;
	-h | --help)
		usage
		exit 0
		;;
	*) refuse "unknown option '$1'" ;;
	esac
	shift
done
[[ $(uname -m) == x86_64 ]] ||
	refuse "the packages hold the store, which runs only on x86-64; use meson install"
for tool in meson ninja dh help2man; do
	command -v "$tool" >/dev/null || refuse "$tool is missing; run as root: $here/deploy/setup.sh"
done

if [[ ! -f $build/build.ninja ]]; then
	CC=$("$here/deploy/compiler.sh") meson setup "$build" "$here" --buildtype=release \
		--prefix=/usr --sysconfdir=/etc -Dstore=enabled \
		--libdir="lib/$(dpkg-architecture -qDEB_HOST_MULTIARCH)" -Dmarch="$march" -Dman=enabled
fi
# What is installed, without the tests.
mapfile -t targets < <(meson introspect --targets "$build" | python3 -c '
import json, os, sys
for target in json.load(sys.stdin):
    if target["installed"]:
        print(os.path.relpath(target["filename"][0], sys.argv[1]))' "$build")
ninja -C "$build" "${targets[@]}"

stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
mkdir -p "$stage/oskr" "$output"
cp -r "$here/deploy/debian" "$stage/oskr"
name=${DEBFULLNAME:-$(git -C "$here" config user.name || echo oskr)}
email=${DEBEMAIL:-$(git -C "$here" config user.email || echo "oskr@$(hostname -f)")}
sed -i "s/@MAINTAINER@/${name//\//} <${email//\//}>/" "$stage/oskr/debian/control"
cat >"$stage/oskr/debian/changelog" <<-END
	oskr ($(version_find)) unstable; urgency=medium

	  * Built from a checkout.

	 -- $name <$email>  $(date -R)
END
(cd "$stage/oskr" && BUILD=$build debian/rules binary)
rm -f "$output"/{oskr,liboskr1,liboskr-dev}_*.deb
mv "$stage"/*.deb "$output"
ls "$output"/*.deb
