/**
 * Which of an image's manifests runs on this machine. Variants are requirements on the processor: of those that it
 * meets the highest is best, as for containerd. Without one, the oldest processors will do.
 */
import { readFileSync } from 'node:fs';
import { ApiError } from '../../api/meta/api-error.ts';
import { architecture } from '../node/machine.ts';
import type { ImagePlatform, PlatformManifest } from './image-manifest.ts';

interface Platform {
  architecture: string;
  variant: string;
}

/** What each level needs beyond the one below (x86-64 psABI), as the kernel calls it; a name after a bar will do, too. */
const amd64Levels = [
  ['v2', 'cx16 lahf_lm popcnt sse4_1 sse4_2 ssse3'],
  ['v3', 'avx avx2 bmi1 bmi2 f16c fma abm movbe xsave'],
  ['v4', 'avx512f avx512bw avx512cd avx512dq avx512vl'],
] as const;

/** The best first. Throws ApiError NotFound when there is none. */
export function manifestsForHere(
  manifests: readonly PlatformManifest[],
  here: readonly Platform[] = platformsHere(),
): PlatformManifest[] {
  const ranked = manifests.map((manifest) => ({ manifest, rank: rankOf(manifest.platform ?? {}, here) }));
  const fitting = ranked.filter(({ rank }) => rank >= 0).sort((one, other) => one.rank - other.rank);
  if (fitting.length > 0) return fitting.map(({ manifest }) => manifest);
  throw notForHere(manifests.map(({ platform = {} }) => platform));
}

export function isForHere(platform: ImagePlatform): boolean {
  return rankOf(platform, platformsHere()) >= 0;
}

/** Says what it is made for instead. */
export function notForHere(platforms: readonly ImagePlatform[]): ApiError {
  const made = platforms.flatMap(({ os, architecture: machine, variant }) =>
    os === undefined || os === 'unknown' ? [] : [os, machine, variant].filter(Boolean).join('/'),
  );
  const others = made.length > 0 ? `, only for ${[...new Set(made)].slice(0, 10).join(', ')}` : '';
  return new ApiError('NotFound', `the image is not made for linux/${architecture()}${others}`);
}

/** Its place among what this machine runs; the last one for what says nothing, -1 for what it cannot run. */
function rankOf(
  { os = 'linux', architecture: machine, variant }: ImagePlatform,
  here: readonly Platform[],
): number {
  if (os !== 'linux') return -1;
  if (machine === undefined) return here.length;
  const wanted = plainVariant(machine, variant);
  return here.findIndex((each) => each.architecture === machine && each.variant === wanted);
}

/** What this machine runs, the best first. */
export function platformsHere(
  machine = architecture(),
  cpuinfo: () => string = () => readFileSync('/proc/cpuinfo', 'utf8'),
): Platform[] {
  const of = (made: string, variants: readonly string[]): Platform[] =>
    variants.map((variant) => ({ architecture: made, variant }));
  switch (machine) {
    case 'amd64':
      return [...of('amd64', [...amd64Variants(cpuinfo()).reverse(), '']), ...of('386', [''])];
    case 'arm64':
      return [...of('arm64', ['']), ...of('arm', ['v8', '', 'v6', 'v5'])];
    case 'arm':
      return of('arm', /^CPU architecture: 6/m.test(cpuinfo()) ? ['v6', 'v5'] : ['', 'v6', 'v5']);
    default:
      return of(machine, ['']);
  }
}

function amd64Variants(cpuinfo: string): string[] {
  const flags = new Set(/^flags\s*:(.*)$/m.exec(cpuinfo)?.[1]?.trim().split(' ') ?? []);
  const missing = amd64Levels.findIndex(([, needed]) => !needed.split(' ').every((flag) => flags.has(flag)));
  return amd64Levels.slice(0, missing < 0 ? undefined : missing).map(([variant]) => variant);
}

/** The one that is meant when nothing is said, unsaid. */
function plainVariant(made: string, variant = ''): string {
  const usual: Record<string, string> = { amd64: 'v1', arm64: 'v8', arm: 'v7' };
  return variant === usual[made] ? '' : variant;
}
