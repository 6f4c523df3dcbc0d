/** Gets the packages of the engines from their sources, and updates the locks. */
import { messageOf } from '../lib/errors.ts';
import { bundleEngines } from './bundle-engines.ts';
import { installPatchelf, resolveConda, unpackConda } from './conda-packages.ts';
import { resolveDebian, unpackDebian } from './debian-packages.ts';
import { enginesOf, type Platform } from './engines.ts';
import { licenseHolders } from './licenses.ts';
import {
  type LockedPackage,
  readLock,
  UnavailablePackageError,
  type UnpackedPackage,
  writeLock,
} from './lock.ts';
import { resolveUpstream, unpackUpstream } from './upstream-packages.ts';

export async function unpackPackages(
  locked: readonly LockedPackage[],
  platform: Platform,
): Promise<UnpackedPackage[]> {
  const unpacked = await unpackConda(
    locked.filter(({ source }) => source === 'conda-forge'),
    platform,
  );
  for (const each of locked.filter(({ source }) => source !== 'conda-forge'))
    unpacked.push(await (each.source === 'upstream' ? unpackUpstream(each) : unpackDebian(each)));
  return unpacked;
}

/** Returns the names of the upstream builds that `packages` lacks. */
export function missingUpstream(packages: readonly LockedPackage[], platform: Platform): string[] {
  return enginesOf(platform)
    .filter(({ source }) => source === 'upstream')
    .map((engine) => engine.package)
    .filter((name) => !packages.some((each) => each.source === 'upstream' && each.name === name));
}

/** Where a project cannot be reached, its build stays as it is pinned, or stays unpinned. */
async function resolveUpstreamBuilds(names: readonly string[], platform: Platform): Promise<LockedPackage[]> {
  const [x64Lock, lock] = await Promise.all([readLock('x64'), readLock(platform)]);
  const resolved: LockedPackage[] = [];
  for (const name of names)
    try {
      resolved.push(await resolveUpstream(name, x64Lock));
    } catch (error) {
      if (!(error instanceof UnavailablePackageError)) throw error;
      const kept = lock.find((each) => each.source === 'upstream' && each.name === name);
      const outcome = kept ? `keeps ${name} ${kept.version}` : `has no ${name}`;
      process.stderr.write(`release: ${messageOf(error)}; the lock for ${platform} ${outcome}\n`);
      if (kept) resolved.push(kept);
    }
  return resolved;
}

/** Returns the current packages of the engines, with all their dependencies. */
export async function resolvePackages(platform: Platform): Promise<LockedPackage[]> {
  const engines = enginesOf(platform);
  const resolved: LockedPackage[] = [];
  for (const source of new Set(engines.map((engine) => engine.source))) {
    const names = engines.filter((engine) => engine.source === source).map((engine) => engine.package);
    if (source === 'conda-forge') resolved.push(...(await resolveConda(names, platform)));
    else if (source === 'upstream') resolved.push(...(await resolveUpstreamBuilds(names, platform)));
    else {
      // Node.js's own build gets its libraries from Debian 12, and no package of Debian declares that it needs this one.
      const forUpstream = source === 'bookworm' ? ['libatomic1'] : [];
      resolved.push(...(await resolveDebian([...names, ...forUpstream, 'base-files'], { source, platform })));
    }
  }
  return resolved;
}

/**
 * Writes the lock with the current packages. It keeps only the dependencies from which the engines need a library or
 * a licence, which shows in a trial bundle in `scratch`.
 */
export async function pinPackages(platform: Platform, scratch: string): Promise<void> {
  const packages = await unpackPackages(await resolvePackages(platform), platform);
  const { used } = await bundleEngines({
    platform,
    packages,
    patchelf: await installPatchelf(),
    missing: missingUpstream(packages, platform),
    target: scratch,
  });
  await writeLock(platform, [
    ...new Set([...used, ...used.flatMap((each) => licenseHolders(each, packages))]),
  ]);
}
