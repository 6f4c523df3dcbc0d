/** Lays out what the archive and the Debian package contain, except for the engines and the licences. */
import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { findPackages, packRelease } from '../cluster/upgrade/pack-release.ts';
import { manPages } from './man-pages.ts';

/** The places below `share` where each shell looks for completions. */
const completionFiles = {
  bash: 'bash-completion/completions/gantry',
  zsh: 'zsh/site-functions/_gantry',
  fish: 'fish/vendor_completions.d/gantry.fish',
};

/** Creates the directory `target` from the checkout at `root`, which must be built. */
export async function writeProgramTree(root: string, target: string): Promise<void> {
  const write = async (path: string, content: string | Buffer, mode = 0o644): Promise<void> => {
    await mkdir(dirname(join(target, path)), { recursive: true });
    await writeFile(join(target, path), content, { mode });
  };
  await mkdir(target, { recursive: true });
  await packRelease(root, `${target}.tar.gz`);
  await execa('tar', ['-xf', `${target}.tar.gz`, '-C', target, '--no-same-owner']);
  await rm(`${target}.tar.gz`);
  await rm(join(target, 'dist/chunks/.npmignore'), { force: true });
  await write('package.json', await packageFile(root));
  await write('bin/gantry', await readFile(join(root, 'release/launcher.sh')), 0o755);
  await write('install.sh', await readFile(join(root, 'release/install.sh')), 0o755);
  // `gantry up --monitoring` reads its configuration from the examples.
  for (const path of ['LICENSE', 'manifests', 'docs/examples/monitoring'])
    await cp(join(root, path), join(target, path), { recursive: true });
  for (const [name, text] of manPages()) await write(`share/man/man1/${name}`, text);
  for (const [shell, path] of Object.entries(completionFiles)) {
    const { stdout } = await execa(process.execPath, [join(root, 'dist/cli/main.js'), 'completion', shell]);
    await write(`share/${path}`, `${stdout}\n`);
  }
}

/** Lists only the packages that the tree has, because `gantry upgrade` of 0.1.0 sends all that are listed. */
async function packageFile(root: string): Promise<string> {
  const read = async (path: string) => JSON.parse(await readFile(join(path, 'package.json'), 'utf8'));
  const { name, version, license, type } = await read(root);
  const dependencies: Record<string, string> = {};
  for (const [dependency, at] of await findPackages(root))
    dependencies[dependency] = (await read(join(at, 'node_modules', dependency))).version;
  return `${JSON.stringify({ name, version, license, type, dependencies }, null, 2)}\n`;
}
