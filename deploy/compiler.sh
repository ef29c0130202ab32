#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Prints the compiler for a build on this machine.
set -euo pipefail

case ${1-} in
"") ;;
-h | --help)
	cat <<-END
	Usage: CC=\$(deploy/compiler.sh) meson setup BUILD

	Prints \$CC if it is set. Otherwise prints GCC 16 or later or, on a machine without it,
	the clang 22 that deploy/setup.sh installs; behind ccache, if that is installed.
	END
	exit 0
	;;
*)
	echo "compiler: unknown option '$1' (-h explains)" >&2
	exit 2
	;;
esac

if [[ -n ${CC-} ]]; then
	echo "$CC"
	exit 0
fi
for compiler in cc gcc gcc-16 clang-22; do
	version=$($compiler -E -P - <<<__GNUC__ 2>/dev/null) || version=0
	((version < 16)) || break
done
! command -v ccache >/dev/null || compiler="ccache $compiler"
echo "$compiler"
