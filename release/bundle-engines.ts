/**
 * Copies the engines and their shared libraries out of the packages, in a form that runs from any directory. Only the
 * C library comes from the machine.
 */
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { execa } from 'execa';
import { type EnginesManifest, enginePath, snapshotOf } from '../lib/engines.ts';
import { eraseDebugSections, isElf64, weakenSymbols } from './elf.ts';
import { enginesOf, ownFiles, type Platform, packageNameOf, platforms, type Source } from './engines.ts';
import { neededGlibc } from './glibc.ts';
import type { UnpackedPackage } from './lock.ts';

const partOfGlibc = /^(ld-linux.*|lib(c|dl|m|pthread|resolv|rt|util)\.so\.\d)$/;

export interface BundleRequest {
  platform: Platform;
  packages: readonly UnpackedPackage[];
  patchelf: string;
  /** The upstream builds to leave out. */
  missing?: readonly string[];
  /** The directory to create. */
  target: string;
}

export interface Bundle {
  manifest: EnginesManifest;
  /** The packages of which the bundle has a file. */
  used: UnpackedPackage[];
}

export async function bundleEngines(request: BundleRequest): Promise<Bundle> {
  const { platform, packages, missing = [] } = request;
  const bundler = new Bundler(request);
  for (const engine of enginesOf(platform)) {
    const { source, files, unusedImports } = engine;
    if (source === 'upstream' && missing.includes(engine.package)) continue;
    const from = packages.find((each) => each.source === source && each.name === packageNameOf(engine));
    if (!from) throw new Error(`the lock lacks ${engine.package} of ${source}; run 'npm run release -- pin'`);
    for (const [name, path] of Object.entries(files)) await bundler.add(name, { from, path, unusedImports });
  }
  for (const [name, text] of Object.entries(ownFiles))
    await writeFile(join(request.target, name), text, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
  const node = enginePath(request.target, 'node');
  if (node && [...bundler.used].some(({ source, name }) => source === 'conda-forge' && name === 'nodejs'))
    await writeSnapshot(node);
  const manifest: EnginesManifest = {
    architecture: platforms[platform].debian,
    glibc: await neededGlibc(request.target, platforms[platform].glibc),
    ...(missing.length > 0 && { missing: [...missing] }),
  };
  await writeFile(join(request.target, 'engines.json'), `${JSON.stringify(manifest)}\n`);
  return { manifest, used: [...bundler.used] };
}

/** Writes the snapshot that Node.js's own releases have built in. The first two flags make it reproducible. */
async function writeSnapshot(node: string): Promise<void> {
  const flags = ['--predictable', '--random-seed=42', `--snapshot-blob=${snapshotOf(node)}`];
  await execa(node, [...flags, '--build-snapshot', 'node:generate_default_snapshot'], {
    extendEnv: false,
    env: {},
  });
}

interface PackageFile {
  from: UnpackedPackage;
  path: string;
  unusedImports?: string[] | undefined;
}

const librarySource = (source: Source): Source => (source === 'upstream' ? 'bookworm' : source);

/** conda-forge's programs already look in ../lib. Debian's get a directory of their own, because names collide. */
const libraryDirectory = (source: Source): string =>
  source === 'conda-forge' ? 'lib' : `lib/${librarySource(source)}`;

class Bundler {
  readonly used = new Set<UnpackedPackage>();
  readonly #request: BundleRequest;
  /** The paths of all engines. A library that is listed in `lib` serves the programs of every source. */
  readonly #listed: ReadonlySet<string>;

  constructor(request: BundleRequest) {
    this.#request = request;
    this.#listed = new Set(enginesOf(request.platform).flatMap(({ files }) => Object.keys(files)));
  }

  /** Copies a file with its libraries, or a directory of plugins, to `name` in the bundle. */
  async add(name: string, { from, path, unusedImports }: PackageFile): Promise<void> {
    const { target, patchelf } = this.#request;
    const [original, copy] = [join(from.directory, path), join(target, name)];
    if (existsSync(copy)) return;
    if (!existsSync(original)) throw new Error(`the package ${from.name} of ${from.source} has no ${path}`);
    if (statSync(original).isDirectory()) {
      for (const entry of readdirSync(original))
        await this.add(`${name}/${entry}`, { from, path: `${path}/${entry}` });
      return;
    }
    const bytes = await readFile(original);
    const placeholder = await placeholderOf({ from, path });
    if (placeholder) removePlaceholder(bytes, placeholder);
    if (unusedImports) weakenSymbols(bytes, unusedImports);
    // Debian's packages come without debugging information.
    if (from.source === 'conda-forge' && isElf64(bytes)) eraseDebugSections(bytes);
    await mkdir(dirname(copy), { recursive: true });
    await writeFile(copy, bytes, { mode: 0o755 });
    this.used.add(from);
    // patchelf fails for a statically linked program, and then prints nothing.
    const { stdout } = await execa(patchelf, ['--print-needed', copy], { reject: false });
    const needed = stdout.split('\n').filter((library) => library !== '' && !partOfGlibc.test(library));
    const unlisted = needed.filter((library) => !this.#listed.has(`lib/${library}`));
    for (const library of unlisted)
      await this.add(`${libraryDirectory(from.source)}/${library}`, this.#findLibrary(library, from));
    const { stdout: searched } = await execa(patchelf, ['--print-rpath', copy], { reject: false });
    const isRelative = searched.split(':').every((directory) => directory.startsWith('$ORIGIN'));
    if ((needed.length === 0 && searched === '') || (from.source === 'conda-forge' && isRelative)) return;
    const up = '../'.repeat(name.split('/').length - 1);
    const directories = new Set([libraryDirectory(from.source)]);
    if (unlisted.length < needed.length) directories.add('lib');
    const searchPath = [...directories].map((directory) => `$ORIGIN/${up}${directory}`).join(':');
    await execa(patchelf, ['--set-rpath', searchPath, copy]);
  }

  #findLibrary(library: string, user: UnpackedPackage): PackageFile {
    const { triplet } = platforms[this.#request.platform];
    for (const from of this.#request.packages.filter(({ source }) => source === librarySource(user.source)))
      for (const directory of ['lib', `lib/${triplet}`, `usr/lib/${triplet}`])
        if (existsSync(join(from.directory, directory, library)))
          return { from, path: `${directory}/${library}` };
    throw new Error(
      `no package of ${librarySource(user.source)} has ${library}, which ${user.name} needs; run 'npm run release -- pin'`,
    );
  }
}

/** Returns the text that conda would replace with the installation directory in this file, if there is one. */
async function placeholderOf({ from, path }: PackageFile): Promise<string | undefined> {
  if (from.source !== 'conda-forge') return undefined;
  type Paths = { paths: { _path: string; prefix_placeholder?: string }[] };
  const { paths } = JSON.parse(await readFile(join(from.directory, 'info/paths.json'), 'utf8')) as Paths;
  const real = relative(realpathSync(from.directory), realpathSync(join(from.directory, path)));
  return paths.find(({ _path }) => _path === real)?.prefix_placeholder;
}

/**
 * Removes conda's placeholder from the strings of a program. The placeholder lies in /home, where a user could plant a
 * configuration file. Without it, the program looks in directories that only root can create.
 */
export function removePlaceholder(bytes: Buffer, placeholder: string): void {
  for (let start = bytes.indexOf(placeholder); start >= 0; start = bytes.indexOf(placeholder, start + 1)) {
    const end = bytes.indexOf(0, start);
    const text = bytes.toString('latin1', start, end);
    // The string is padded with zeros, because no other byte may move.
    bytes.fill(0, start, end).write(text.replaceAll(placeholder, ''), start, 'latin1');
  }
}
