# SPDX-License-Identifier: Apache-2.0
# Tests of the real programs under load and faults, and of released data.
