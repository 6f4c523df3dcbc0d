/** Chooses a local cluster's address ranges, so that they hide no network that the machine reaches, such as a VPN's. */
import { createHash } from 'node:crypto';
import { type AddressRange, networkOf, overlap, parseRange, rangeText } from '../../lib/ip-address.ts';
import { runCommand } from '../../nodeagent/command.ts';

export interface MachineRoute {
  range: AddressRange;
  device: string | undefined;
}

/** Returns the IPv4 routes of all routing tables, except default routes and the halves that VPNs split them into. */
export async function machineRoutes(): Promise<MachineRoute[]> {
  const listing = await runCommand('ip', ['-4', '-json', 'route', 'show', 'table', 'all']);
  return (JSON.parse(listing || '[]') as { dst: string; dev?: string }[]).flatMap(({ dst, dev: device }) => {
    const range = networkOf(dst.includes('/') ? dst : `${dst}/32`);
    return range && range.size <= 2n ** 24n ? [{ range, device }] : [];
  });
}

/**
 * Returns a range of `pool` with the prefix length `bits` that no route overlaps. If a route such as 10.0.0.0/8
 * covers them all, returns one that contains no route. The search starts at a range derived from `name`, so a
 * cluster usually gets the same one each time.
 */
export function chooseRange(
  { pool, bits }: { pool: string; bits: number },
  name: string,
  routes: readonly MachineRoute[],
): string | undefined {
  const whole = parseRange(pool);
  const size = 1n << BigInt(32 - bits);
  const count = Number(whole.size / size);
  const first = createHash('sha256').update(name).digest().readUInt16BE(0);
  const candidates = Array.from({ length: count }, (_, step) => ({
    base: whole.base + BigInt((first + step) % count) * size,
    size,
  }));
  const taken = routes.map(({ range }) => range).filter((range) => overlap(range, whole));
  const avoiding = (ranges: AddressRange[]): AddressRange | undefined =>
    candidates.find((candidate) => !ranges.some((range) => overlap(range, candidate)));
  const chosen =
    avoiding(taken) ??
    avoiding(taken.filter((range) => range.size < whole.size)) ??
    avoiding(taken.filter((range) => range.size <= size));
  return chosen && rangeText(chosen);
}

/** Returns a warning if the machine has other routes into the cluster's `ranges` than those through its bridge. */
export function overlapWarnings(
  ranges: readonly string[],
  bridgeDevice: string,
  routes: readonly MachineRoute[],
): string[] {
  const others = routes.filter(({ device }) => device !== undefined && device !== bridgeDevice);
  const hidden = ranges.flatMap((own) => {
    const route = others.find(({ range }) => overlap(range, parseRange(own)));
    return route ? [`${own} on ${route.device}`] : [];
  });
  return hidden.length === 0
    ? []
    : [`tasks cannot reach hosts in ${hidden.join(', ')}, because the cluster uses these addresses itself`];
}
