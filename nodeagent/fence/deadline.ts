/**
 * Computes the fencing deadline: the time until which tasks with runPolicy AtMostOnce may keep running on
 * this node. The deadline counts from just before the node sent its last lease renewal. Times come from
 * /proc/uptime, which keeps counting while the machine is suspended.
 *
 * Invariant: an AtMostOnce task never runs at the same time as a task that replaces it, provided that clocks
 * drift by at most 10%. After the control plane observes a renewal, it waits a full lease duration before it
 * declares the node lost. A separate process on the node (guard.ts) kills the tasks before then.
 */

export interface Deadline {
  /**
   * The time by which AtMostOnce tasks must stop unless the node's lease is renewed, in whole seconds since
   * boot.
   */
  atSeconds: number;
  /** The kernel's boot ID. A deadline from another boot is invalid, because uptime restarts at zero. */
  bootId: string;
  /** The time of the last successful lease renewal, in RFC 3339 format. Used only in messages. */
  heardAt: string;
}

/**
 * How long AtMostOnce tasks may keep running after the node renews its lease, as a fraction of the lease
 * duration. They must stop before the control plane considers the lease expired, even if the clocks drift.
 * The value allows the node's clock to run 10% slow and the control plane's 10% fast: 0.9 / 1.1 is just over
 * 0.8.
 */
const share = 0.8;
/**
 * A safety margin that is subtracted from the deadline for renewing the node's lease. If the deadline passes,
 * a separate process (guard.ts) kills the AtMostOnce tasks. That process checks the deadline only once a
 * second, and also needs time to kill the tasks.
 */
const guardSeconds = 2;

export function deadlineSeconds(sentAtSeconds: number, leaseDurationSeconds: number): number {
  return Math.floor(sentAtSeconds + share * leaseDurationSeconds - guardSeconds);
}

export function hasPassed(
  { atSeconds, bootId }: Deadline,
  now: { seconds: number; bootId: string },
): boolean {
  return bootId !== now.bootId || now.seconds >= atSeconds;
}

/**
 * Formats the fencing deadline as a line of text for the deadline file. The fencing deadline is the time by
 * which AtMostOnce tasks must stop, unless the node's lease is renewed. The script that enforces it
 * (guard.ts) reads only the first field of the line.
 */
export function formatDeadline({ atSeconds, bootId, heardAt }: Deadline): string {
  return `${atSeconds} ${bootId} ${heardAt}\n`;
}

/**
 * Parses the file that says until when this node's AtMostOnce tasks may run without another lease renewal.
 * Invalid content counts as a deadline in the past, because stopping such a task is safer than risking two
 * running copies.
 */
export function parseDeadline(text: string): Deadline {
  const [seconds = '', bootId = '', heardAt = ''] = text.trim().split(' ');
  return { atSeconds: /^\d+$/.test(seconds) ? Number(seconds) : 0, bootId, heardAt };
}
