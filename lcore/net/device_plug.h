/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Virtual devices (--vdev) that do not come up as their arguments say: tried again where
 * the cause passes, made anew where frames of the wanted size would not fit, and explained
 * where neither helps. Main lcore, before anybody polls a port.
 */
#ifndef OSKR_LCORE_DEVICE_PLUG_H
#define OSKR_LCORE_DEVICE_PLUG_H

#include <stddef.h>
#include <stdint.h>

/* "net_af_packet0,iface=eth1", as --vdev takes it, once more. Whether it is there now. */
bool device_plug_again(const char *vdev);

/* Writes why such a device does not start, with the remedy: what this process may see of it. */
void device_plug_explain(const char *vdev, char *text, size_t text_size);

/*
 * Sees to it that frames of frame_size bytes fit the buffers that the port's driver shares
 * with others: net_memif's client and net_af_packet have 2 KiB unless their arguments say
 * otherwise, and net_memif joins what does not fit with the frame behind it. The port is
 * plugged in anew then, under the number left in *port. Sizes that the operator gave stay.
 * False with one line in `error` (text_size bytes): they are too small, or it did not come back.
 */
bool device_plug_fit(uint16_t *port, uint32_t frame_size, char *error, size_t error_size);

#endif
