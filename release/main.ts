/**
 * `npm run release` builds the artifacts into dist/release. `-- x64` or `-- arm64` builds one architecture, and
 * `-- pin` writes the locks again with the current packages. `-- tree` unpacks a release for the tests. `-- check`
 * only verifies that the locks give complete archives, and `-- incomplete` builds without the upstream builds they lack.
 *
 * Invariant: the same commit gives the same bytes. No artifact has a time, a path or an owner of this machine.
 */
import { copyFile, cp, mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { execa } from 'execa';
import { gantryVersion } from '../api/kinds/version.ts';
import { messageOf } from '../lib/errors.ts';
import { bundleEngines } from './bundle-engines.ts';
import { installPatchelf } from './conda-packages.ts';
import { buildDeb } from './deb.ts';
import { missingUpstream, pinPackages, unpackPackages } from './engine-packages.ts';
import { type Platform, platforms } from './engines.ts';
import { neededGlibc } from './glibc.ts';
import { engineComponent, npmComponents, writeLicenses } from './licenses.ts';
import { readLock, sha256Of } from './lock.ts';
import { writeProgramTree } from './program-tree.ts';
import { updateTestTree } from './test-tree.ts';

const root = resolve(import.meta.dirname, '..');
const scratch = join(root, `release-${process.pid}.tmp`);
const output = join(scratch, 'release');
const say = (text: string): void => void process.stderr.write(`release: ${text}\n`);

async function buildRelease(selected: readonly Platform[]): Promise<void> {
  const time =
    process.env['SOURCE_DATE_EPOCH'] ??
    (await execa('git', ['log', '-1', '--format=%ct'], { cwd: root })).stdout;
  await mkdir(output, { recursive: true });
  say('building Gantry and the npm package');
  // An earlier build of the same sources can name another commit.
  await execa(process.execPath, ['build.mjs', '--force'], { cwd: root, stderr: 'inherit' });
  await execa('npm', ['pack', '--silent', '--pack-destination', output], { cwd: root, stderr: 'inherit' });
  await writeProgramTree(root, join(scratch, 'program'));
  for (const platform of selected) await buildPlatform(platform, time);
  await copyFile(join(root, 'release/install.sh'), join(output, 'install.sh'));
  const names = (await readdir(output)).sort();
  const sums = await Promise.all(
    names.map(async (name) => `${await sha256Of(join(output, name))}  ${name}\n`),
  );
  await writeFile(join(output, 'SHA256SUMS'), sums.join(''));
  await rename(output, join(root, 'dist/release'));
  say(`dist/release has ${names.join(', ')} and SHA256SUMS`);
}

async function buildPlatform(platform: Platform, time: string): Promise<void> {
  const name = `gantry-${gantryVersion}-linux-${platform}`;
  const tree = join(scratch, name);
  say(`collecting the engines for ${platform}`);
  await cp(join(scratch, 'program'), tree, { recursive: true, verbatimSymlinks: true });
  const packages = await unpackPackages(await readLock(platform), platform);
  const target = join(tree, 'dist/engines');
  const { manifest, used } = await bundleEngines({
    platform,
    packages,
    target,
    missing: missingUpstream(packages, platform),
    patchelf: await installPatchelf(),
  });
  // Gantry's own files and its npm packages must not need more than the engines do.
  await neededGlibc(join(scratch, 'program'), manifest.glibc);
  const components = [...used.map((each) => engineComponent(each, packages)), ...npmComponents(root)];
  await writeLicenses(components, { target: tree, version: gantryVersion });
  await copyFile(join(tree, 'sbom.cdx.json'), join(output, `${name}.cdx.json`));
  await execa('chmod', ['-R', 'u=rwX,go=rX', tree]);
  say(`packing ${name}, which needs glibc ${manifest.glibc}`);
  if (manifest.missing) say(`${name} is INCOMPLETE: it has no ${manifest.missing.join(', ')}`);
  await packTree(tree, { file: join(output, `${name}.tar.gz`), time });
  const file = join(output, `gantry_${gantryVersion}_${manifest.architecture}.deb`);
  await buildDeb({ tree, manifest, version: gantryVersion, time, file });
}

async function packTree(tree: string, { file, time }: { file: string; time: string }): Promise<void> {
  const fixed = [
    '--format=gnu',
    '--sort=name',
    `--mtime=@${time}`,
    '--owner=0',
    '--group=0',
    '--numeric-owner',
  ];
  await execa('tar', ['-cf', file, '-I', 'gzip -n', ...fixed, '-C', dirname(tree), basename(tree)]);
}

async function checkComplete(platform: Platform): Promise<void> {
  const missing = missingUpstream(await readLock(platform), platform);
  if (missing.length === 0) return;
  throw new Error(
    `the archive for ${platform} would have no ${missing.join(', ')}, because its lock does not pin their upstream builds. Run 'npm run release -- pin ${platform}' on a machine with internet access, and commit the lock. To build without them, add the argument 'incomplete'`,
  );
}

async function main(args: readonly string[]): Promise<void> {
  const all = Object.keys(platforms) as Platform[];
  const known = ['pin', 'tree', 'check', 'incomplete', ...all];
  const unknown = args.find((arg) => !known.includes(arg));
  if (unknown !== undefined) throw new Error(`unknown argument "${unknown}"; give ${known.join(', ')}`);
  if (args.includes('tree')) return updateTestTree(root, scratch);
  const named = all.filter((platform) => args.includes(platform));
  const selected = named.length > 0 ? named : all;
  if (args.includes('pin'))
    for (const platform of selected) {
      say(`pinning the packages for ${platform}`);
      await pinPackages(platform, join(scratch, platform));
    }
  if (!args.includes('incomplete')) for (const platform of selected) await checkComplete(platform);
  if (!args.includes('pin') && !args.includes('check')) await buildRelease(selected);
}

process.umask(0o022);
try {
  await main(process.argv.slice(2));
} catch (error) {
  say(messageOf(error));
  process.exitCode = 1;
} finally {
  await rm(scratch, { recursive: true, force: true });
}
