# SPDX-License-Identifier: Apache-2.0
# Tests of the store and its Redis front end.
