/*
 * Lets user-mode Linux 6.1 run on processors with AMX. It restores a process's extended registers from a buffer of a
 * fixed size, which the host's kernel refuses if the processor has more. This wrapper of ptrace() fills the rest of the
 * buffer with the present values. guest.ts compiles and preloads it.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <string.h>
#include <sys/types.h>
#include <sys/uio.h>

enum { getRegisterSet = 0x4204, setRegisterSet = 0x4205 };

static long (*original)(int, pid_t, void *, void *);

__attribute__((constructor)) static void findOriginal(void) { original = dlsym(RTLD_NEXT, "ptrace"); }

long ptrace(int request, pid_t pid, void *address, void *data) {
  // The guest has one processor, and its stacks are too small for this buffer.
  static char registers[32768];
  long result = original(request, pid, address, data);
  if (request != setRegisterSet || (long)address != NT_X86_XSTATE || result == 0 || errno != EFAULT) return result;
  const struct iovec *part = data;
  struct iovec whole = {registers, sizeof registers};
  if (original(getRegisterSet, pid, address, &whole) != 0 || part->iov_len > whole.iov_len) return -1;
  memcpy(registers, part->iov_base, part->iov_len);
  return original(request, pid, address, &whole);
}
