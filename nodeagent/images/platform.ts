/**
 * Selects the manifest for this machine from a multi-platform image. A manifest's platform may have a
 * variant, which is the CPU level that it requires. Like containerd, the agent prefers the highest variant
 * that this machine's CPU supports. A manifest without a variant requires only the baseline CPU.
 */
import { readFileSync } from 'node:fs';
import { ApiError } from '../../api/meta/api-error.ts';
import { architecture } from '../node/machine.ts';
import type { ImagePlatform, PlatformManifest } from './image-manifest.ts';

interface Platform {
  architecture: string;
  variant: string;
}

/**
 * The x86-64 microarchitecture levels, as defined by the psABI. Each entry lists the CPU flags that its level
 * requires in addition to those of the previous level. The flag names are those in /proc/cpuinfo.
 */
const amd64Levels = [
  ['v2', 'cx16 lahf_lm popcnt sse4_1 sse4_2 ssse3'],
  ['v3', 'avx avx2 bmi1 bmi2 f16c fma abm movbe xsave'],
  ['v4', 'avx512f avx512bw avx512cd avx512dq avx512vl'],
] as const;

/**
 * Returns the manifests that can run on this machine, best match first. Throws ApiError NotFound if there are
 * none.
 */
export function compatibleManifests(
  manifests: readonly PlatformManifest[],
  here: readonly Platform[] = supportedPlatforms(),
): PlatformManifest[] {
  const ranked = manifests.map((manifest) => ({ manifest, rank: rankOf(manifest.platform ?? {}, here) }));
  const fitting = ranked.filter(({ rank }) => rank >= 0).sort((one, other) => one.rank - other.rank);
  if (fitting.length > 0) return fitting.map(({ manifest }) => manifest);
  throw unsupportedPlatformError(
    manifests.map(({ platform = {} }) => platform),
    here[0]?.architecture,
  );
}

export function isSupportedPlatform(platform: ImagePlatform): boolean {
  return rankOf(platform, supportedPlatforms()) >= 0;
}

/**
 * Returns the error for an image that does not support this platform, listing the platforms that it does
 * support.
 */
export function unsupportedPlatformError(
  platforms: readonly ImagePlatform[],
  wanted: string = architecture(),
): ApiError {
  const made = platforms.flatMap(({ os, architecture: machine, variant }) =>
    os === undefined || os === 'unknown' ? [] : [os, machine, variant].filter(Boolean).join('/'),
  );
  const others = made.length > 0 ? `, only for ${[...new Set(made)].slice(0, 10).join(', ')}` : '';
  return new ApiError('NotFound', `the image is not available for linux/${wanted}${others}`);
}

/**
 * Ranks how well an image's platform suits this machine; lower is better. A platform without an architecture
 * ranks last. Returns -1 if this machine cannot run the platform.
 */
function rankOf(
  { os = 'linux', architecture: machine, variant }: ImagePlatform,
  here: readonly Platform[],
): number {
  if (os !== 'linux') return -1;
  if (machine === undefined) return here.length;
  const wanted = plainVariant(machine, variant);
  return here.findIndex((each) => each.architecture === machine && each.variant === wanted);
}

/** Returns the platforms that this machine can run, best match first. */
export function supportedPlatforms(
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

/** Normalizes an architecture's default variant, such as arm64/v8, to the empty string. */
function plainVariant(made: string, variant = ''): string {
  const usual: Record<string, string> = { amd64: 'v1', arm64: 'v8', arm: 'v7' };
  return variant === usual[made] ? '' : variant;
}
