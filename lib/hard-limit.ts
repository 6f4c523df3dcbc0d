/** Parses the resource limits of a process, in the format of /proc/PID/limits. */

/** Returns undefined if the resource is unlimited, or if `limits` has no line for it, such as `open files`. */
export function hardLimit(limits: string, resource: string): number | undefined {
  const digits = new RegExp(`^Max ${resource}\\s+\\S+\\s+(\\d+)`, 'm').exec(limits)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
