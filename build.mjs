/**
 * Builds what runs: type-stripped, bundled ES modules under dist/, one entry per process. Bundling keeps
 * process start short (hundreds of small files become a few). The dashboard's pages go to dist/web. Type checking is `npm run typecheck`.
 *
 * Dependencies are installed first where node_modules is not what package-lock.json says. Clusters, tests and
 * other builds may be using this checkout meanwhile, so node_modules and dist/ are made aside and swapped in whole.
 */
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';

/**
 * The path of each program in dist/, and its source. These paths must not change: systemd units, stored NodePools, users'
 * scripts and the upgrade command of earlier versions refer to them.
 */
const entries = {
  'cli/main': 'cli/main.ts',
  'api/server/main': 'api/server/main.ts',
  'controllers/main': 'controllers/main.ts',
  'controllers/ingress/proxy/main': 'controllers/ingress/proxy/main.ts',
  'scheduler/main': 'scheduler/main.ts',
  'nodeagent/main': 'nodeagent/main.ts',
  'nodeagent/fetch/main': 'nodeagent/fetch/main.ts',
  'nodeagent/simulated/main': 'nodeagent/simulated/main.ts',
  'frameworks/main': 'mesos/main.ts',
  'cluster/supervisor-main': 'cluster/local/supervisor-main.ts',
  'cluster/dashboard/main': 'dashboard/server/main.ts',
  'cluster/machines/main': 'cluster/install/main.ts',
  'cluster/pool/main': 'cluster/local/node-pool/main.ts',
  'cluster/releases/main': 'cluster/upgrade/main.ts',
  'client/index': 'client/index.ts',
  'client/rx': 'client/rx.ts',
  'scheduler/library/index': 'scheduler/library/index.ts',
  'cluster/testing': 'cluster/testing/index.ts',
};

/** Keeps rxjs external in gantry/rx, whose users apply the operators of their own installation to its Observables. */
const sharedRxjs = {
  name: 'shared-rxjs',
  setup(build) {
    build.onResolve({ filter: /^rxjs$/ }, ({ importer }) =>
      importer.endsWith('/client/rx.ts') ? { path: 'rxjs', external: true } : undefined,
    );
  },
};

/** Files of earlier builds that stay in dist/chunks: about ten builds. */
const maximumOldChunks = 1000;

/** For the npm package: declarations for the compilers of its users, made by the developers' own. */
const withTypes = process.argv.includes('--types');
const hasDevelopersTools = existsSync('node_modules/vitest');

/** Whether every package that runs has the version of the lockfile; optional ones may be for other platforms. */
function dependenciesAreInstalled() {
  const installed = packagesOf('node_modules/.package-lock.json');
  return Object.entries(packagesOf('package-lock.json')).every(([path, { version, optional, dev }]) => {
    const found = installed[path];
    return path === '' || (found ? found.version === version : optional || dev);
  });
}

function packagesOf(lockfile) {
  return existsSync(lockfile) ? JSON.parse(readFileSync(lockfile, 'utf8')).packages : {};
}

async function installDependencies() {
  console.error('gantry: installing dependencies (npm ci), which takes a minute or more');
  const draft = `node_modules-${process.pid}.tmp`;
  try {
    mkdirSync(draft);
    for (const file of ['package.json', 'package-lock.json']) copyFileSync(file, `${draft}/${file}`);
    const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--no-update-notifier', '--loglevel=error'];
    // Who only runs a cluster does without the developers' tools: half as many packages.
    if (!hasDevelopersTools && !withTypes) flags.push('--omit=dev');
    const npm = spawn('npm', ['ci', ...flags], {
      cwd: draft,
      stdio: ['ignore', 2, 2],
      env: ownEnvironment(),
    });
    if ((await endOf(npm)) !== 0)
      throw new Error('npm could not install the dependencies; its message is above');
    replaceDirectory(`${draft}/node_modules`, 'node_modules');
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

/** Its exit code. Says now and then that it still works: npm itself is silent unless it writes to a terminal. */
async function endOf(npm) {
  const startMs = Date.now();
  const seconds = () => Math.round((Date.now() - startMs) / 1000);
  const telling = setInterval(() => console.error(`gantry: still installing after ${seconds()} s`), 15_000);
  try {
    return await new Promise((resolve, reject) => npm.once('error', reject).once('close', resolve));
  } catch (error) {
    if (error.code !== 'ENOENT') throw error;
    throw new Error('npm is needed to install dependencies; install it and try again');
  } finally {
    clearInterval(telling);
  }
}

/** `npm install -g .` asks for this build, and what it was told (global, prefix) is not meant for ours. */
function ownEnvironment() {
  return Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^npm_config_(global|prefix|location|local_prefix)$/i.test(name),
    ),
  );
}

function declareTypes() {
  const { status } = spawnSync(process.execPath, ['node_modules/typescript/bin/tsc', '-p', 'client'], {
    stdio: 'inherit',
  });
  if (status !== 0) throw new Error('the types of the package could not be made; the compiler has said why');
}

/** What a build is known by: the same sources give the same one, with git or without. */
function digestOfSources() {
  const digest = createHash('sha256');
  const isSource = (path) => /\.(tsx?|css|html|json)$/.test(path) && !path.includes('node_modules');
  for (const folder of [
    'lib',
    'api',
    'client',
    'controllers',
    'scheduler',
    'nodeagent',
    'mesos',
    'operations',
    'cli',
    'cluster',
    'dashboard',
  ])
    for (const path of readdirSync(folder, { recursive: true }).filter(isSource).sort())
      digest.update(`${folder}/${path}\0`).update(readFileSync(`${folder}/${path}`));
  for (const file of ['package-lock.json', 'build.mjs']) digest.update(readFileSync(file));
  return digest.digest('hex').slice(0, 7);
}

/** Who runs it meanwhile does not notice, and it takes no time. `rm -r dist` has all built anew. */
async function buildWhatChanged() {
  const digest = digestOfSources();
  if (existsSync('dist/.built') && readFileSync('dist/.built', 'utf8') === digest)
    // Touched files with the same text are no reason for `gantry` to ask again.
    writeFileSync('dist/.built', digest);
  else await buildAll(digest);
}

async function buildAll(digest) {
  const draft = `dist-${process.pid}.tmp`;
  const { build } = await import('esbuild');
  try {
    await build({
      entryPoints: entries,
      outdir: draft,
      bundle: true,
      splitting: true,
      chunkNames: 'chunks/[name]-[hash]',
      platform: 'node',
      format: 'esm',
      target: 'node20',
      // ES modules where a package has them: their named exports survive bundling.
      mainFields: ['module', 'main'],
      sourcemap: true,
      define: { GANTRY_BUILD: JSON.stringify(digest) },
      // The ES modules of rxjs, of which the bundle keeps only the operators in use. Its CommonJS build takes 100 ms to load.
      alias: { rxjs: './node_modules/rxjs/dist/esm/index.js' },
      plugins: [sharedRxjs],
      // Native code and packages that read files beside themselves stay where they are.
      external: [
        'classic-level',
        'esbuild',
        'etcd3',
        '@grpc/*',
        'cockatiel',
        'pino',
        'fast-check',
        'vitest',
        // Large, and only for servers whose routes have schemas.
        '@fastify/ajv-compiler',
        '@fastify/fast-json-stringify-compiler',
      ],
      // Bundled CommonJS dependencies expect `require`.
      banner: {
        js: "import { createRequire as gantryRequire } from 'node:module'; const require = gantryRequire(import.meta.url);",
      },
      logLevel: 'warning',
    });
    await build({
      entryPoints: ['main.tsx', 'main.css', 'shell.ts', 'shell.css'].map((file) => `dashboard/web/${file}`),
      outdir: `${draft}/web`,
      bundle: true,
      minify: true,
      format: 'esm',
      target: 'es2022',
      jsx: 'automatic',
      jsxImportSource: 'preact',
      logLevel: 'warning',
    });
    for (const page of ['index.html', 'shell.html'])
      copyFileSync(`dashboard/web/${page}`, `${draft}/web/${page}`);
    keepOldChunks(draft);
    writeFileSync(`${draft}/.built`, digest);
    replaceDirectory(draft, 'dist');
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

/** A process that runs since an earlier build still loads that build's chunks when it first needs them. */
function keepOldChunks(draft) {
  if (!existsSync('dist/chunks')) return;
  const ageOf = (name) => -statSync(`dist/chunks/${name}`).mtimeMs;
  const old = readdirSync('dist/chunks').filter(
    (name) => name.endsWith('.js') && !existsSync(`${draft}/chunks/${name}`),
  );
  old.sort((left, right) => ageOf(left) - ageOf(right));
  const kept = old.slice(0, maximumOldChunks);
  for (const name of kept) linkSync(`dist/chunks/${name}`, `${draft}/chunks/${name}`);
  // They are of use to this checkout alone.
  writeFileSync(`${draft}/chunks/.npmignore`, kept.join('\n'));
}

/** `draft` takes the place of `target`, even if another process does the same at this moment. */
function replaceDirectory(draft, target) {
  const old = `${target}-${process.pid}-old.tmp`;
  const attempt = (from, to, expected) => {
    try {
      renameSync(from, to);
      return true;
    } catch (error) {
      if (!expected.includes(error.code)) throw error;
      return false;
    }
  };
  do {
    rmSync(old, { recursive: true, force: true });
    attempt(target, old, ['ENOENT']);
  } while (!attempt(draft, target, ['ENOTEMPTY', 'EEXIST']));
  rmSync(old, { recursive: true, force: true });
}

try {
  if (!dependenciesAreInstalled() || (withTypes && !hasDevelopersTools)) await installDependencies();
  await buildWhatChanged();
  if (withTypes) declareTypes();
} catch (error) {
  // esbuild has printed what is wrong with the code itself.
  if (!error.errors) console.error(`gantry: ${error.message}`);
  process.exitCode = 1;
}
