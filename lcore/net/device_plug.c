/* SPDX-License-Identifier: Apache-2.0 */
/* See device_plug.h. */
#include "lcore/net/device_plug.h"

#include <errno.h>
#include <linux/if_ether.h>
#include <net/if.h>
#include <rte_common.h>
#include <rte_dev.h>
#include <rte_devargs.h>
#include <rte_errno.h>
#include <rte_ethdev.h>
#include <rte_log.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
	NAME_SIZE = 64,
	ARGUMENTS_SIZE = 1024,
	VALUE_SIZE = 32,
	MORE_SIZE = 64, /* of what is added to a device's arguments */
	TRIES = 20,
	TRY_US = 50 * 1000,  /* between two: a second in all */
	SHARED_SIZE = 2048,  /* of a driver's buffer, unless its arguments say otherwise */
	PACKET_HEADERS = 96, /* tpacket2_hdr, address and alignment in front of a frame */
	/* net_af_packet takes frames for lying side by side over all blocks, which are pages. */
	PACKET_ALIGNMENT = 128,
	PACKET_BLOCK_FRAMES = 32,
};

/* ---- Arguments ------------------------------------------------------------------ */

static bool
is_driver(const char *vdev, const char *driver)
{
	return strncmp(vdev, driver, strlen(driver)) == 0;
}

/* The value of "key=" among arguments with commas between them; false: not given. */
static bool
value_of(const char *arguments, const char *key, char value[VALUE_SIZE])
{
	size_t key_size = strlen(key);
	for (const char *at = arguments; at != NULL && *at != '\0';) {
		size_t size = strcspn(at, ",");
		if (size > key_size && strncmp(at, key, key_size) == 0 && at[key_size] == '=') {
			snprintf(value, VALUE_SIZE, "%.*s", (int)(size - key_size - 1),
			    at + key_size + 1);
			return true;
		}
		at += size + (at[size] == ',');
	}
	return false;
}

/* ---- Once more -------------------------------------------------------------------- */

/*
 * net_af_packet joins a group of sockets by a number made of the process's and the
 * interface's, which another process may have for a moment, and which the kernel refuses
 * while the interface comes up.
 */
static bool
plug(const char *name, const char *arguments)
{
	for (int tries = 0; tries < TRIES; tries++) {
		if (tries > 0)
			usleep(TRY_US);
		if (rte_eal_hotplug_add("vdev", name, arguments) == 0)
			return true;
	}
	return false;
}

/* Whether waiting may help: not where there is no interface, or no right to it. */
static bool
may_come(const char *vdev)
{
	char interface[VALUE_SIZE];
	if (!is_driver(vdev, "net_af_packet") || !value_of(vdev, "iface", interface) ||
	    if_nametoindex(interface) == 0)
		return false;
	int fd = socket(AF_PACKET, SOCK_RAW, 0);
	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

bool
device_plug_again(const char *vdev)
{
	char name[NAME_SIZE];
	size_t size = strcspn(vdev, ",");
	if (size >= sizeof(name) || !may_come(vdev))
		return false;
	snprintf(name, sizeof(name), "%.*s", (int)size, vdev);
	return plug(name, vdev + size + (vdev[size] == ','));
}

/* ---- Why not ---------------------------------------------------------------------- */

static bool
interface_is_up(const char *name)
{
	struct ifreq request = {0};
	int fd = socket(AF_INET, SOCK_DGRAM, 0);
	if (fd < 0)
		return true;
	snprintf(request.ifr_name, sizeof(request.ifr_name), "%.15s", name);
	bool up = ioctl(fd, SIOCGIFFLAGS, &request) != 0 || (request.ifr_flags & IFF_UP) != 0;
	close(fd);
	return up;
}

static void
explain_interface(const char *vdev, const char *name, char *text, size_t text_size)
{
	int fd = socket(AF_PACKET, SOCK_RAW, 0);
	if (fd >= 0)
		close(fd);
	if (fd < 0 && (errno == EPERM || errno == EACCES))
		snprintf(text, text_size,
		    "it needs root or CAP_NET_RAW: run as root, or setcap cap_net_raw+ep PROGRAM");
	else if (if_nametoindex(name) == 0)
		snprintf(text, text_size, "there is no interface '%s': ip link lists them", name);
	else if (!interface_is_up(name))
		snprintf(text, text_size, "'%s' is down: ip link set %s up", name, name);
	else if (is_driver(vdev, "net_af_packet"))
		snprintf(text, text_size,
		    "the kernel refused its group of sockets: another process in this network "
		    "namespace has the same number; start it again, or give each a namespace");
	else
		snprintf(text, text_size,
		    "it needs root, or CAP_NET_ADMIN, CAP_NET_RAW and CAP_BPF, and a driver with "
		    "XDP");
}

void
device_plug_explain(const char *vdev, char *text, size_t text_size)
{
	char interface[VALUE_SIZE];
	if ((is_driver(vdev, "net_af_packet") || is_driver(vdev, "net_af_xdp")) &&
	    value_of(vdev, "iface", interface))
		explain_interface(vdev, interface, text, text_size);
	else if (is_driver(vdev, "net_tap") && access("/dev/net/tun", R_OK | W_OK) != 0)
		snprintf(text, text_size, "/dev/net/tun: %s; run as root", strerror(errno));
	else if (is_driver(vdev, "net_tap") && geteuid() != 0)
		snprintf(text, text_size, "it needs root or CAP_NET_ADMIN");
	else
		snprintf(text, text_size, "check its driver's name and arguments");
}

/* ---- Larger frames ------------------------------------------------------------------ */

/* Which argument says how large a frame may be, and what is to be added; false: no matter. */
static bool
larger(const char *driver, const char *arguments, uint32_t frame_size, const char **key,
    char more[MORE_SIZE])
{
	char role[VALUE_SIZE] = "client"; /* net_memif's default */
	uint32_t size = RTE_ALIGN_CEIL(frame_size, 64u);
	if (strcmp(driver, "net_memif") == 0) {
		*key = "bsize";
		value_of(arguments, "role", role);
		snprintf(more, MORE_SIZE, "bsize=%u", size);
		/* A server's buffers are its client's. */
		return strcmp(role, "client") == 0 || strcmp(role, "slave") == 0;
	}
	*key = "framesz";
	size = RTE_ALIGN_CEIL(frame_size + PACKET_HEADERS, (uint32_t)PACKET_ALIGNMENT);
	snprintf(more, MORE_SIZE, "framesz=%u,blocksz=%u", size, size * PACKET_BLOCK_FRAMES);
	return strcmp(driver, "net_af_packet") == 0;
}

/* The same, of which memif would say once more that it has no secondary processes. */
static bool
plug_quietly(const char *name, const char *arguments)
{
	int type = rte_log_register("pmd.net.memif");
	int level = type >= 0 ? rte_log_get_level((uint32_t)type) : -1;
	if (level >= 0)
		rte_log_set_level((uint32_t)type, RTE_LOG_CRIT);
	bool plugged = plug(name, arguments);
	if (level >= 0)
		rte_log_set_level((uint32_t)type, (uint32_t)level);
	return plugged;
}

static bool
plug_anew(uint16_t *port, const char *arguments, const char *more)
{
	char name[RTE_ETH_NAME_MAX_LEN];
	char all[ARGUMENTS_SIZE];
	rte_eth_dev_get_name_by_port(*port, name);
	int size =
	    snprintf(all, sizeof(all), "%s%s%s", arguments, arguments[0] != '\0' ? "," : "", more);
	return size > 0 && (size_t)size < sizeof(all) &&
	       rte_eal_hotplug_remove("vdev", name) == 0 && plug_quietly(name, all) &&
	       rte_eth_dev_get_port_by_name(name, port) == 0;
}

bool
device_plug_fit(uint16_t *port, uint32_t frame_size, char *error, size_t error_size)
{
	struct rte_eth_dev_info info;
	char more[MORE_SIZE];
	char given[VALUE_SIZE];
	char arguments[ARGUMENTS_SIZE] = "";
	const char *key;
	if (frame_size + PACKET_HEADERS <= SHARED_SIZE || rte_eth_dev_info_get(*port, &info) != 0 ||
	    info.device == NULL)
		return true;
	const struct rte_devargs *devargs = rte_dev_devargs(info.device);
	/* A copy: it goes with the device. */
	if (devargs != NULL && devargs->args != NULL)
		snprintf(arguments, sizeof(arguments), "%s", devargs->args);
	if (!larger(info.driver_name, arguments, frame_size, &key, more))
		return true;
	if (value_of(arguments, key, given)) {
		if (strtoul(given, NULL, 10) >= frame_size)
			return true;
		snprintf(error, error_size,
		    "%s=%s has no room for frames of %u bytes: give %s, or "
		    "leave it out",
		    key, given, frame_size, more);
		return false;
	}
	if (plug_anew(port, arguments, more))
		return true;
	snprintf(
	    error, error_size, "it did not come up again with %s: add that to its --vdev", more);
	return false;
}
