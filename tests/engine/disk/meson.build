# SPDX-License-Identifier: Apache-2.0
# Tests of the journal and the data directory.
