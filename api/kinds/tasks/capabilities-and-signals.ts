/** Normalizes the various spellings of Linux capabilities and signals that appear in manifests and images. */

/** The Linux capabilities, without the CAP_ prefix, ordered by capability number. */
export const capabilityNames: readonly string[] = (
  'CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE NET_BIND_SERVICE ' +
  'NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE SYS_PACCT ' +
  'SYS_ADMIN SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL ' +
  'SETFCAP MAC_OVERRIDE MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE'
).split(' ');

/** The wildcard that means every capability. */
export const allCapabilities = 'ALL';

/**
 * Normalizes a capability name to uppercase without the CAP_ prefix. Users also write `all`, `CAP_NET_RAW`
 * and `net_raw`.
 */
export function capabilityName(written: string): string {
  return written.toUpperCase().replace(/^CAP_/, '');
}

/** The signal names that are common to all Linux systems. Images may also specify a signal by number. */
const signalNames =
  'HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS'.split(
    ' ',
  );
/**
 * The range of real-time signals, which have numbers but no names of their own. The range starts at 34,
 * because glibc reserves signals 32 and 33.
 */
const [firstRealTime, lastRealTime] = [34, 64];

/**
 * Normalizes a signal: `SIGQUIT` and `quit` become `QUIT`, `3` stays `3`, and `SIGRTMIN+3` becomes `37`.
 * Returns undefined for an unknown signal.
 */
export function stopSignal(text: string): string | undefined {
  const word = text.trim().toUpperCase().replace(/^SIG/, '');
  if (signalNames.includes(word)) return word;
  const number = numberOf(word);
  return number >= 1 && number <= lastRealTime ? `${number}` : undefined;
}

/** Parses a signal number, or an offset from RTMIN or RTMAX. Returns NaN for anything else. */
function numberOf(word: string): number {
  const [, edge, distance = '0'] = /^(RTMIN|RTMAX)(?:[+-](\d+))?$/.exec(word) ?? [];
  if (edge === 'RTMIN') return firstRealTime + Number(distance);
  if (edge === 'RTMAX') return lastRealTime - Number(distance);
  return /^\d+$/.test(word) ? Number(word) : Number.NaN;
}
