# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'admission.c',
  'bundle.c',
  'session.c',
  'speculate.c',
  'sync.c',
)
