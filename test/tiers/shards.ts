/** Divides the files of the release tier into shards by their recorded durations. Pure functions. */

export interface Shard {
  paths: string[];
  /** The expected duration on two cores. */
  seconds: number;
}

/** The number of files that run at once on two cores. */
const workers = 2;

/** A shard must end within 20 minutes. The rest is a margin for slower runs. */
export const plannedSeconds = 15 * 60;

const secondsOfUnrecordedFile = 5 * 60;

/** Puts each file, longest first, into the first shard that has time for it. */
export function planShards(paths: readonly string[], durations: Record<string, number>): Shard[] {
  const secondsOf = (path: string): number => durations[path] ?? secondsOfUnrecordedFile;
  const shards: { paths: string[]; busyUntil: number[] }[] = [];
  for (const path of paths.toSorted((left, right) => secondsOf(right) - secondsOf(left))) {
    let shard = shards.find(({ busyUntil }) => Math.min(...busyUntil) + secondsOf(path) <= plannedSeconds);
    if (!shard) {
      shard = { paths: [], busyUntil: Array(workers).fill(0) };
      shards.push(shard);
    }
    shard.paths.push(path);
    shard.busyUntil[shard.busyUntil.indexOf(Math.min(...shard.busyUntil))]! += secondsOf(path);
  }
  return shards.map((shard) => ({ paths: shard.paths, seconds: Math.max(...shard.busyUntil) }));
}
