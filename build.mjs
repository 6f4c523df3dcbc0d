/**
 * Builds Gantry into bundles under dist/, with one entry point per process. Bundling keeps startup
 * fast by turning hundreds of small files into a few. The dashboard's pages go to dist/web. Types are
 * stripped, not checked; use `npm run typecheck` for that.
 *
 * Installs dependencies first if node_modules does not match package-lock.json. Clusters, tests and other
 * builds may be using this checkout concurrently, so node_modules and dist/ are built in temporary
 * directories and then renamed into place.
 */
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  cpSync,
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
import { dirname, relative, resolve } from 'node:path';

/**
 * The path of each program in dist/, and its source. These paths must not change: systemd units, stored NodePools, users'
 * scripts and the upgrade command of earlier versions refer to them.
 */
const entries = {
  // dist/cli/main.js starts this one (see `cliEntry`).
  'programs/gantry': 'cli/main.ts',
  'api/server/main': 'api/server/main.ts',
  'operations/apps/deployer/main': 'operations/apps/deployer/main.ts',
  'controllers/main': 'controllers/main.ts',
  'controllers/ingress/proxy/main': 'controllers/networking/ingress/proxy/main.ts',
  'controllers/ingress/proxy/password-worker': 'controllers/networking/ingress/proxy/auth/password-worker.ts',
  'controllers/workflow/expressions/main': 'controllers/workflows/workflow/expressions/main.ts',
  'controllers/shared-storage/main': 'controllers/storage/shared-storage/operator/main.ts',
  'controllers/volumes/block-copy/main': 'controllers/storage/volumes/move/blocks/main.ts',
  'scheduler/main': 'scheduler/main.ts',
  'nodeagent/main': 'nodeagent/main.ts',
  'nodeagent/distributed/mpi/main': 'nodeagent/distributed/mpi/main.ts',
  'nodeagent/fetch/main': 'nodeagent/fetch/main.ts',
  'nodeagent/layers/main': 'nodeagent/images/layers/main.ts',
  'nodeagent/limits/main': 'nodeagent/stats/limits/main.ts',
  'nodeagent/network-probes/main': 'nodeagent/network-probes/main.ts',
  'nodeagent/simulated/main': 'nodeagent/simulated/main.ts',
  'operations/builder/main': 'operations/build/cluster/main.ts',
  'operations/builder/run-cas': 'operations/build/cluster/run-cas-main.ts',
  'frameworks/main': 'mesos/main.ts',
  'cluster/supervisor-main': 'cluster/local/supervisor-main.ts',
  'cluster/host-ports/main': 'cluster/local/host-ports/main.ts',
  'cluster/host-ports/relay-main': 'cluster/local/host-ports/relay-main.ts',
  'cluster/dashboard/main': 'dashboard/server/main.ts',
  'cluster/machines/main': 'cluster/install/main.ts',
  'cluster/rootless/main': 'cluster/local/rootless/main.ts',
  'cluster/pool/main': 'cluster/local/node-pool/main.ts',
  'cluster/releases/main': 'cluster/upgrade/main.ts',
  'client/index': 'client/index.ts',
  'client/rx': 'client/rx.ts',
  'client/schema': 'client/schema/index.ts',
  'scheduler/library/index': 'scheduler/library/index.ts',
  'cluster/testing': 'cluster/testing/index.ts',
};

/**
 * The entries whose startup users wait for, and the names of their bundles in dist/programs. Each is a single
 * script that runs with a code cache (design 0087). The other entries are ES modules that share dist/chunks.
 */
const cachedPrograms = {
  'api/server/main': 'apiserver',
  'controllers/main': 'controllers',
  'scheduler/main': 'scheduler',
  'nodeagent/main': 'nodeagent',
  'cluster/supervisor-main': 'local-supervisor',
  'cluster/host-ports/main': 'host-ports',
  'cluster/rootless/main': 'rootless-step',
  'cluster/machines/main': 'machine-supervisor',
};

/**
 * The commands that get such a script too, and their modules. The script with all commands takes longer to load than
 * these take to run.
 */
const cachedCommands = {
  get: 'cli/commands/get.ts',
  history: 'cli/history/history.ts',
  logs: 'cli/tasks/logs.ts',
};

/**
 * The commands that run from the script with all commands, each with a cache of about 3 MB. The others run from the ES
 * modules of programs/gantry.js, as these do on Windows, which has no cache.
 */
const frequentCommands = 'app apply delete describe down exec image status up volume wait why'.split(' ');

/**
 * The packages that the programs load from node_modules; all others are bundled. The list is saved in
 * dist/runtime-packages.json, so that `gantry upgrade` sends only these packages to the machines.
 */
const runtimePackages = [
  // These are native modules, read files from their own directory, or share objects with a package that does.
  'classic-level',
  'etcd3',
  '@grpc/grpc-js',
  // These are large, and fastify needs them only for routes with schemas.
  '@fastify/ajv-compiler',
  '@fastify/fast-json-stringify-compiler',
];

/** Keeps rxjs external in gantry/rx, whose users apply the operators of their own installation to its Observables. */
const sharedRxjs = {
  name: 'shared-rxjs',
  setup(build) {
    build.onResolve({ filter: /^rxjs$/ }, ({ importer }) =>
      importer.endsWith('/client/rx.ts') ? { path: 'rxjs', external: true } : undefined,
    );
  },
};

/**
 * The maximum number of chunks from earlier builds to retain in dist/chunks, which covers about ten builds.
 */
const maximumOldChunks = 1000;

/** Each build has a copy of this page, from which `gantry upgrade` prints the notes. */
const upgradeNotes = 'docs/operations/upgrade-notes.md';

/** Whether to also generate type declarations for the npm package. This requires the dev dependencies. */
const withTypes = process.argv.includes('--types');
const hasDevelopersTools = existsSync('node_modules/vitest');
const commit = commitOfCheckout();

/** Returns the value of GANTRY_COMMIT (api/kinds/version.ts). */
function commitOfCheckout() {
  const git = (...args) => spawnSync('git', args, { encoding: 'utf8' }).stdout?.trim() ?? '';
  // Sources without a repository can lie inside that of another project.
  const head = existsSync('.git') ? git('rev-parse', '--verify', '--quiet', 'HEAD') : '';
  return head && git('--no-optional-locks', 'status', '--porcelain') ? `${head}-dirty` : head;
}

/** Returns whether the installed packages match the lockfile. Optional and dev packages may be missing. */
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
    // Running a cluster does not need the dev dependencies, and omitting them halves the number of packages.
    if (!hasDevelopersTools && !withTypes) flags.push('--omit=dev');
    const npm = spawn('npm', ['ci', ...flags], {
      cwd: draft,
      stdio: ['ignore', 2, 2],
      env: ownEnvironment(),
    });
    if ((await endOf(npm)) !== 0)
      throw new Error('npm could not install the dependencies; see its output above');
    replaceDirectory(`${draft}/node_modules`, 'node_modules');
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

/**
 * Waits for npm and returns its exit code. Prints progress periodically, because npm is silent when its
 * output is not a terminal.
 */
async function endOf(npm) {
  const startMs = Date.now();
  const seconds = () => Math.round((Date.now() - startMs) / 1000);
  const telling = setInterval(() => console.error(`gantry: still installing after ${seconds()} s`), 15_000);
  try {
    return await new Promise((resolve, reject) => npm.once('error', reject).once('close', resolve));
  } catch (error) {
    if (error.code !== 'ENOENT') throw error;
    throw new Error('npm is required to install dependencies but was not found; install it and try again');
  } finally {
    clearInterval(telling);
  }
}

/**
 * Returns the environment without npm's global and prefix settings. `npm install -g .` runs this build, and
 * its settings must not apply to the nested `npm ci`.
 */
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
  if (status !== 0) throw new Error('failed to generate type declarations; see the compiler output above');
}

/** Returns the build ID: a hash of the sources that does not depend on git. */
function digestOfSources() {
  const digest = createHash('sha256');
  const isSource = (path) =>
    /\.(tsx?|css|html|json|yaml|sh|py|java)$/.test(path) && !path.includes('node_modules');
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
    'catalog',
    'release',
  ])
    for (const path of readdirSync(folder, { recursive: true }).filter(isSource).sort())
      digest.update(`${folder}/${path}\0`).update(readFileSync(`${folder}/${path}`));
  for (const file of ['package-lock.json', 'build.mjs', upgradeNotes]) digest.update(readFileSync(file));
  return digest.digest('hex').slice(0, 7);
}

/**
 * Builds only if the sources have changed, so an up-to-date dist/ is left untouched. `--force` builds in any
 * case, and other processes can use dist/ meanwhile.
 */
async function buildWhatChanged() {
  const digest = digestOfSources();
  const isCurrent = existsSync('dist/.built') && readFileSync('dist/.built', 'utf8') === digest;
  if (isCurrent && !process.argv.includes('--force'))
    // Refresh the timestamp, so that the `gantry` script does not start another build for files that were
    // touched but not changed.
    writeFileSync('dist/.built', digest);
  else await buildAll(digest);
}

async function buildAll(digest) {
  const draft = `dist-${process.pid}.tmp`;
  const { build } = await import('esbuild');
  try {
    await buildModules(build, draft, digest);
    await buildCachedPrograms(build, draft, digest);
    await buildDashboard(build, draft);
    keepOldChunks(draft);
    writeFileSync(`${draft}/runtime-packages.json`, JSON.stringify(runtimePackages));
    cpSync('catalog', `${draft}/catalog`, { recursive: true });
    copyFileSync(upgradeNotes, `${draft}/upgrade-notes.md`);
    writeFileSync(`${draft}/.built`, digest);
    replaceDirectory(draft, 'dist');
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

async function buildDashboard(build, draft) {
  const options = {
    outdir: `${draft}/web`,
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2022',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    logLevel: 'warning',
  };
  const { metafile } = await build({
    ...options,
    entryPoints: ['dashboard/web/main.tsx', 'dashboard/web/main.css'],
    splitting: true,
    chunkNames: 'chunks/[name]-[hash]',
    plugins: [oneSharedChunk('dashboard/web/app/app.tsx')],
    metafile: true,
  });
  writeFileSync(`${draft}/web/index.html`, indexPage(metafile));
  await build({ ...options, entryPoints: ['dashboard/web/shell.ts', 'dashboard/web/shell.css'] });
  copyFileSync('dashboard/web/shell.html', `${draft}/web/shell.html`);
}

/**
 * Makes each lazily loaded component import `file`, so that `file` and its imports form one chunk. Otherwise
 * esbuild writes a chunk for each combination of components that share code, and each costs the page a request.
 */
function oneSharedChunk(file) {
  return {
    name: 'one-shared-chunk',
    setup(build) {
      const lazyFiles = new Set();
      build.onResolve({ filter: /\.tsx$/ }, ({ kind, resolveDir, path }) => {
        if (kind === 'dynamic-import') lazyFiles.add(resolve(resolveDir, path));
      });
      build.onLoad({ filter: /\.tsx$/ }, ({ path }) => {
        if (!lazyFiles.has(path)) return undefined;
        return {
          contents: `${readFileSync(path, 'utf8')}\nimport ${JSON.stringify(resolve(file))};`,
          loader: 'tsx',
        };
      });
    },
  };
}

/** Returns the dashboard's page with links to the imports of its script, which saves the browser a round trip. */
function indexPage({ outputs }) {
  const links = Object.values(outputs)
    .find(({ entryPoint }) => entryPoint === 'dashboard/web/main.tsx')
    .imports.filter(({ kind }) => kind === 'import-statement')
    .map(({ path }) => `<link rel="modulepreload" href="chunks/${path.split('/').at(-1)}">`);
  return readFileSync('dashboard/web/index.html', 'utf8').replace('</head>', `${links.join('')}</head>`);
}

/** Returns the esbuild options for all code that runs in Node.js. */
function nodeOptions(digest) {
  return {
    bundle: true,
    platform: 'node',
    target: 'node26',
    inject: ['./lib/older-nodejs.ts'],
    // Prefer a package's ES module build, whose named exports survive bundling.
    mainFields: ['module', 'main'],
    define: { GANTRY_BUILD: JSON.stringify(digest), GANTRY_COMMIT: JSON.stringify(commit) },
    // The ES modules of rxjs, of which the bundle keeps only the operators in use. Its CommonJS build takes 100 ms to load.
    alias: { rxjs: './node_modules/rxjs/dist/esm/index.js' },
    plugins: [sharedRxjs],
    external: [...runtimePackages, 'esbuild', 'fast-check', 'vitest'],
    logLevel: 'warning',
  };
}

function buildModules(build, draft, digest) {
  return build({
    ...nodeOptions(digest),
    entryPoints: Object.fromEntries(Object.entries(entries).filter(([entry]) => !cachedPrograms[entry])),
    outdir: draft,
    splitting: true,
    chunkNames: 'chunks/[name]-[hash]',
    format: 'esm',
    sourcemap: true,
    // Bundled CommonJS dependencies expect `require`.
    banner: {
      js: "import { createRequire as gantryRequire } from 'node:module'; const require = gantryRequire(import.meta.url);",
    },
  });
}

/** Writes the bundles in the form that lib/code-cache.ts runs, and their entry scripts. */
async function buildCachedPrograms(build, draft, digest) {
  const options = { ...nodeOptions(digest), format: 'cjs' };
  await build({
    ...options,
    entryPoints: ['lib/code-cache.ts'],
    outfile: `${draft}/programs/code-cache.cjs`,
  });
  const buildScripts = async (entryPoints, more) => {
    const { outputFiles } = await build({
      ...options,
      entryPoints,
      outdir: `${draft}/programs`,
      ...more,
      define: { ...options.define, 'import.meta': 'gantryImportMeta' },
      // A script from a code cache cannot call import(), so esbuild turns it into require().
      supported: { 'dynamic-import': false },
      banner: { js: "(function (require, gantryImportMeta) { 'use strict';" },
      footer: { js: '})' },
      write: false,
    });
    for (const { path, text } of outputFiles) writeFileSync(path, asAscii(text));
  };
  await Promise.all([
    buildScripts(
      Object.entries(cachedPrograms).map(([entry, name]) => ({ in: entries[entry], out: name })),
      { sourcemap: true, sourcesContent: false },
    ),
    buildScripts({ 'gantry-all': 'cli/main.ts' }),
    ...Object.entries(cachedCommands).map(([name, file]) =>
      buildScripts(
        { [`gantry-${name}`]: 'cli/main.ts' },
        { plugins: [...options.plugins, onlyCommand(file)] },
      ),
    ),
  ]);
  for (const [entry, name] of Object.entries(cachedPrograms)) {
    mkdirSync(dirname(`${draft}/${entry}`), { recursive: true });
    writeFileSync(`${draft}/${entry}.js`, programEntry(entry, name));
  }
  mkdirSync(`${draft}/cli`);
  writeFileSync(`${draft}/cli/main.js`, cliEntry, { mode: 0o777 });
  writeFileSync(`${draft}/cli/package.json`, '{ "type": "commonjs" }\n');
}

/** Leaves out the modules that the rows of the command table load, except `file`. */
function onlyCommand(file) {
  if (!existsSync(file)) throw new Error(`${file} does not exist; update cachedCommands in build.mjs`);
  return {
    name: 'only-command',
    setup(build) {
      build.onResolve({ filter: /\.ts$/ }, ({ kind, importer, resolveDir, path }) => {
        const isCommand = kind === 'dynamic-import' && /(command-table|-rows?)\.ts$/.test(importer);
        return isCommand && resolve(resolveDir, path) !== resolve(file) ? { external: true } : undefined;
      });
    },
  };
}

/**
 * Escapes the characters that esbuild leaves in comments and regular expressions. A single one makes V8 keep
 * the whole source at two bytes per character.
 */
function asAscii(code) {
  return code.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

function programEntry(entry, name) {
  const programs = relative(dirname(entry), 'programs');
  return `import { createRequire } from 'node:module';
const require = createRequire(import.meta.url);
require('${programs}/code-cache.cjs').runBundle(require.resolve('${programs}/${name}.js'));
`;
}

/** This script is CommonJS, which spares the cached commands the start of the ES module loader. */
const cliEntry = `#!/usr/bin/env node
const command = process.argv[2];
const run = (script) =>
  require('../programs/code-cache.cjs').runBundle(require.resolve('../programs/gantry-' + script + '.js'), 'gantry-' + command);
if (${JSON.stringify(Object.keys(cachedCommands))}.includes(command)) run(command);
else if (process.platform !== 'win32' && ${JSON.stringify(frequentCommands)}.includes(command)) run('all');
else import('../programs/gantry.js');
`;

/** Retains chunks from earlier builds, because processes that are still running may load them lazily. */
function keepOldChunks(draft) {
  if (!existsSync('dist/chunks')) return;
  const ageOf = (name) => -statSync(`dist/chunks/${name}`).mtimeMs;
  const old = readdirSync('dist/chunks').filter(
    (name) => name.endsWith('.js') && !existsSync(`${draft}/chunks/${name}`),
  );
  old.sort((left, right) => ageOf(left) - ageOf(right));
  const kept = old.slice(0, maximumOldChunks);
  for (const name of kept) linkSync(`dist/chunks/${name}`, `${draft}/chunks/${name}`);
  // Exclude the old chunks from the npm package; only this checkout needs them.
  writeFileSync(`${draft}/chunks/.npmignore`, kept.join('\n'));
}

/** Replaces the directory `target` with `draft`. Safe even if another process replaces it concurrently. */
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
  // esbuild has already printed its own compile errors.
  if (!error.errors) console.error(`gantry: ${error.message}`);
  process.exitCode = 1;
}
