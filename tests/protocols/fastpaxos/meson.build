# SPDX-License-Identifier: Apache-2.0
# Its journal is truncated by the same code as that of NOPaxos.
mode_settings += {'fastpaxos': {'omit': ['full'], 'unawaited': 'agreement'}}
