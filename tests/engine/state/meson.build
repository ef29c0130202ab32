# SPDX-License-Identifier: Apache-2.0
# Tests of checkpoints, the undo log and journal truncation.
