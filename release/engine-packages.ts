/** Gets the packages of the engines from their sources, and updates the locks. */
import { bundleEngines } from './bundle-engines.ts';
import { installPatchelf, resolveConda, unpackConda } from './conda-packages.ts';
import { resolveDebian, unpackDebian } from './debian-packages.ts';
import { enginesOf, type Platform } from './engines.ts';
import { licenseHolders } from './licenses.ts';
import { type LockedPackage, type UnpackedPackage, writeLock } from './lock.ts';

export async function unpackPackages(
  locked: readonly LockedPackage[],
  platform: Platform,
): Promise<UnpackedPackage[]> {
  const unpacked = await unpackConda(
    locked.filter(({ source }) => source === 'conda-forge'),
    platform,
  );
  for (const each of locked) if (each.source !== 'conda-forge') unpacked.push(await unpackDebian(each));
  return unpacked;
}

/** Returns the current packages of the engines, with all their dependencies. */
export async function resolvePackages(platform: Platform): Promise<LockedPackage[]> {
  const engines = enginesOf(platform);
  const resolved: LockedPackage[] = [];
  for (const source of new Set(engines.map((engine) => engine.source))) {
    const names = engines.filter((engine) => engine.source === source).map((engine) => engine.package);
    resolved.push(
      ...(source === 'conda-forge'
        ? await resolveConda(names, platform)
        : await resolveDebian([...names, 'base-files'], { source, platform })),
    );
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
    target: scratch,
  });
  await writeLock(platform, [
    ...new Set([...used, ...used.flatMap((each) => licenseHolders(each, packages))]),
  ]);
}
