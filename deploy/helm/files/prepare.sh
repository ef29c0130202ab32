#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A StatefulSet's pods all have the same volumes. This copies one member's bundle from them, so
# that the container that faces the network sees no other member's keys.
set -eu
secret=/secrets/${POD_NAME##*-}
if ! grep -qxF "replica $MEMBER_HOST:7000" "$secret/cluster"; then
	echo "this pod's Secret is not a bundle of a cluster with the host $MEMBER_HOST" >&2
	exit 2
fi
install -m 400 "$secret"/* /etc/oskr/bundle
# Applying fsGroup opens the files to the group, and they include private keys.
[ ! -d /var/lib/oskr/data ] || chmod -R go= /var/lib/oskr/data
