/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The rest of the ROM (start.S): loads one static Linux program, and answers the few
 * system calls that such a program needs to compute, read its input and write its output.
 * All others fail, and the C library does without. There are no threads and no files.
 *
 * An image lies at IMAGE: a page with the program's environment, then the program
 * (ELF), and from IMAGE_INPUT on what it reads from standard input. The output goes to the
 * first serial port; a last line has the exit status.
 */
#include <asm/prctl.h>
#include <asm/unistd.h>
#include <elf.h>
#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#define IMAGE	      UINT64_C(0x08000000)
#define IMAGE_PROGRAM (IMAGE + 4096)
#define IMAGE_INPUT   (IMAGE + (UINT64_C(16) << 20))
#define MEMORY_END    UINT64_C(0x20000000)

/* Below the image: the program, its heap, what it maps, its stack. */
#define HEAP_END  UINT64_C(0x03000000)
#define MAPS_END  UINT64_C(0x07000000)
#define STACK_TOP (IMAGE - 65536)

enum {
	ENVIRONMENT_MAX = 16,
	SERIAL = 0x3f8,
	SERIAL_FORM = SERIAL + 3,
	SERIAL_BYTES = 3, /* of eight bits */
	SERIAL_STATUS = SERIAL + 5,
	SERIAL_READY = 0x20, /* takes a byte */
	SERIAL_IDLE = 0x40,  /* has sent all */
	POWER = 0x8900,	     /* Bochs ends when it reads "Shutdown" here */
};

static uint64_t heap_end, maps_end, input_at;

void machine_enter(uint64_t entry, const uint64_t *stack);
void machine_run(void);
int64_t machine_call(uint64_t a, uint64_t b, uint64_t c, uint64_t number);

/* What lies at an address: there are no others than the machine's own. */
static void *
memory_at(uint64_t address)
{
	return (void *)address; /* NOLINT(performance-no-int-to-ptr) */
}

static void
port_write(uint16_t port, uint8_t byte)
{
	__asm__ volatile("outb %0, %1" : : "a"(byte), "d"(port));
}

static uint8_t
port_read(uint16_t port)
{
	uint8_t byte;
	__asm__ volatile("inb %1, %0" : "=a"(byte) : "d"(port));
	return byte;
}

static void
serial_wait(uint8_t status)
{
	while (!(port_read(SERIAL_STATUS) & status))
		continue;
}

static void
print(const char *text, uint64_t size)
{
	for (uint64_t i = 0; i < size; i++) {
		serial_wait(SERIAL_READY);
		port_write(SERIAL, (uint8_t)text[i]);
	}
}

/* Never returns. */
static void
power_off(uint64_t status)
{
	static const char line[] = "\nexit status ", power[] = "Shutdown";
	const char digits[] = {(char)('0' + status / 100 % 10), (char)('0' + status / 10 % 10),
	    (char)('0' + status % 10), '\n'};
	print(line, sizeof(line) - 1);
	print(digits, sizeof(digits));
	serial_wait(SERIAL_IDLE);
	for (uint32_t i = 0; i < sizeof(power) - 1; i++)
		port_write(POWER, (uint8_t)power[i]);
	for (;;)
		__asm__ volatile("hlt");
}

static void
copy(uint64_t to, uint64_t from, uint64_t size)
{
	__asm__ volatile("rep movsb" : "+D"(to), "+S"(from), "+c"(size) : : "memory");
}

static int64_t
input_read(uint64_t to, uint64_t size)
{
	uint64_t left = MEMORY_END - input_at;
	size = size < left ? size : left;
	copy(to, input_at, size);
	input_at += size;
	return (int64_t)size;
}

static int64_t
output_write(const struct iovec *parts, uint64_t count)
{
	uint64_t size = 0;
	for (uint64_t i = 0; i < count; i++) {
		print(parts[i].iov_base, parts[i].iov_len);
		size += parts[i].iov_len;
	}
	return (int64_t)size;
}

/* Memory is given once, and is zero: nothing is taken back. */
static int64_t
memory_map(uint64_t size)
{
	uint64_t at = maps_end;
	size = (size + 4095) & ~UINT64_C(4095);
	if (size > MAPS_END - at)
		return -ENOMEM;
	maps_end += size;
	return (int64_t)at;
}

static int64_t
heap_extend(uint64_t end)
{
	if (end > heap_end && end <= HEAP_END)
		heap_end = end;
	return (int64_t)heap_end;
}

/* What the program asks the kernel for; `a` to `c` are its first arguments. */
int64_t
machine_call(uint64_t a, uint64_t b, uint64_t c, uint64_t number)
{
	switch (number) {
	case __NR_read:
		return a == 0 ? input_read(b, c) : -EBADF;
	case __NR_write: {
		const struct iovec all = {memory_at(b), c};
		return output_write(&all, 1);
	}
	case __NR_writev:
		return output_write(memory_at(b), c);
	case __NR_brk:
		return heap_extend(a);
	case __NR_mmap:
		return memory_map(b);
	case __NR_munmap:
	case __NR_mprotect:
	case __NR_madvise:
	case __NR_rt_sigprocmask:
		return 0;
	case __NR_arch_prctl:
		if (a != ARCH_SET_FS)
			return -EINVAL;
		__asm__ volatile("wrmsr"
				 :
				 : "c"(0xc0000100), "a"((uint32_t)b), "d"((uint32_t)(b >> 32)));
		return 0;
	case __NR_exit_group:
		power_off(a & 255);
		break;
	case __NR_tgkill: /* abort() */
		power_off(128 + c);
		break;
	default:
		break;
	}
	return -ENOSYS;
}

/* To where it was linked; returns where its program headers are. */
static uint64_t
program_load(const Elf64_Ehdr *elf)
{
	const Elf64_Phdr *parts = memory_at(IMAGE_PROGRAM + elf->e_phoff);
	uint64_t headers = 0;
	for (int i = 0; i < elf->e_phnum; i++) {
		const Elf64_Phdr *p = &parts[i];
		if (p->p_type != PT_LOAD)
			continue;
		copy(p->p_vaddr, IMAGE_PROGRAM + p->p_offset, p->p_filesz);
		heap_extend((p->p_vaddr + p->p_memsz + 4095) & ~UINT64_C(4095));
		if (p->p_offset == 0)
			headers = p->p_vaddr + elf->e_phoff;
	}
	return headers;
}

/* The stack begins with what the ABI of x86-64 says (3.4.1): arguments, environment, facts. */
void
machine_run(void)
{
	static const char name[] = "program", random[] = "not random at all";
	const Elf64_Ehdr *elf = memory_at(IMAGE_PROGRAM);
	uint64_t *stack = memory_at(STACK_TOP), *at = stack;
	port_write(SERIAL_FORM, SERIAL_BYTES);
	input_at = IMAGE_INPUT;
	maps_end = HEAP_END;
	uint64_t headers = program_load(elf);
	*at++ = 1;
	*at++ = (uint64_t)name;
	*at++ = 0;
	const char *text = memory_at(IMAGE);
	for (int i = 0; i < ENVIRONMENT_MAX && *text != '\0'; i++) {
		*at++ = (uint64_t)text;
		while (*text != '\0')
			text++;
		text++;
	}
	*at++ = 0;
	const uint64_t facts[] = {AT_PHDR, headers, AT_PHENT, sizeof(Elf64_Phdr), AT_PHNUM,
	    elf->e_phnum, AT_PAGESZ, 4096, AT_RANDOM, (uint64_t)random, AT_NULL, 0};
	for (uint32_t i = 0; i < sizeof(facts) / sizeof(facts[0]); i++)
		*at++ = facts[i];
	machine_enter(elf->e_entry, stack);
}
