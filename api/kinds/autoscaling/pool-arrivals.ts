/** How long the machines of a pool take to join, and when one is overdue: another is fetched then, as this one may never come. Pure. */

/** So little later than others is nothing unusual, however quick they are. */
const marginSeconds = 30;
/** How much of the difference is forgotten with each machine that is quicker. */
const forgotten = 0.05;

/** What the slowest of the latest took, after one more has joined. */
export function arrivalSecondsAfter(known: number | undefined, tookSeconds: number): number {
  const fading = (known ?? 0) * (1 - forgotten) + tookSeconds * forgotten;
  return Math.max(Math.ceil(tookSeconds), Math.floor(fading));
}

/** Infinite until one has joined. */
export function overdueAfterSeconds(arrivalSeconds: number | undefined): number {
  if (arrivalSeconds === undefined) return Number.POSITIVE_INFINITY;
  return arrivalSeconds + Math.max(marginSeconds, arrivalSeconds / 4);
}

interface Awaited {
  /** Nodes that are wanted and not there. */
  missing: number;
  /** For how long each machine that is asked for has been on its way. */
  awaitedSeconds: readonly number[];
  arrivalSeconds: number | undefined;
}

/** How many more to ask for. Never are more than twice the missing on their way: a pool whose machines all stay away pays for each. */
export function machinesLacking({ missing, awaitedSeconds, arrivalSeconds }: Awaited): number {
  const overdue = awaitedSeconds.filter((seconds) => seconds >= overdueAfterSeconds(arrivalSeconds)).length;
  return missing - awaitedSeconds.length + Math.min(overdue, Math.max(0, missing));
}
