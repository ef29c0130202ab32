# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'replies.c',
  'requests.c',
  'wire.c',
)
