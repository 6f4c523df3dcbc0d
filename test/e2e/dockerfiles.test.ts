// @module-tag release
/** Builds the cases of dockerfiles.yaml with the system's buildah and the release's, and compares the images with BuildKit's. */
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, join, resolve } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { readBuildFiles } from '../../operations/build/build-files.ts';
import { buildah, engineVariables } from '../../operations/build/build-tools.ts';
import { buildLocally } from '../../operations/build/local-build.ts';
import { inspectImage } from '../../operations/build/local-images.ts';
import { needs, program, root } from '../kit/prerequisites.ts';
import { scratchPath } from '../kit/scratch-path.ts';
import { writeFiles } from '../operations/compose/projects.ts';

interface Build {
  dockerfile?: string;
  files?: Record<string, string>;
  links?: Record<string, string>;
  args?: Record<string, string>;
  other?: string;
  noCache?: boolean;
  platform?: string;
}

interface Case {
  name: string;
  dockerfile?: string;
  builds?: Build[];
  expected: string;
  /** Whether the case needs the buildah of the release. */
  isNew?: boolean;
}

const cases: Case[] = parse(readFileSync(join(import.meta.dirname, 'dockerfiles.yaml'), 'utf8'));
const settings =
  'Env Labels User WorkingDir Cmd Entrypoint ExposedPorts Volumes Healthcheck StopSignal Shell OnBuild';

const conda = resolve('node_modules/.cache/test-tools/buildah');
const hasConda = {
  isMet: existsSync(conda),
  reason: 'buildah 1.43 is not installed; run "sh test/install-tools.sh release"',
};

describe(
  "the system's buildah gives the image of BuildKit",
  needs(root, program('buildah'), program('busybox')),
  () => compareImages(undefined),
);
describe(
  'buildah 1.43 gives the image of BuildKit',
  needs(root, hasConda, program('buildah'), program('busybox')),
  () => compareImages(conda),
);

function compareImages(engines: string | undefined): void {
  const directory = scratchPath('gantry-dockerfiles-');
  const runner = {
    env: { ...process.env, ...engineVariables(engines, process.env, { isRoot: true }), KEY: 'a "b"\n$c\n' },
    cacheDirectory: join(directory, 'cache'),
    signal: new AbortController().signal,
  };
  const run = (...args: string[]): Promise<string> => buildah(runner, { args, failure: args.join(' ') });
  const server = createServer((request, response) =>
    response.end(readFileSync(join(directory, request.url!))),
  );
  const images = new Map<string, string>();
  let output: string[] = [];

  async function build(context: string, { args, noCache, platform }: Build = {}): Promise<string> {
    const SERVER = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${basename(context)}`;
    output = [];
    const request = {
      ...runner,
      name: basename(context),
      context,
      buildArgs: { SERVER, ...args },
      secretFlags: ['id=key,env=KEY'],
      noCache,
      platform,
      onOutput: (line: string) => output.push(line),
      imageOf: ({ repository }: { repository: string }) =>
        inspectImage(runner, images.get(basename(repository))!),
    };
    return (await buildLocally(request, await readBuildFiles(request))).slice(-64);
  }

  async function prepare(
    context: string,
    { dockerfile = '', files, links = {}, other }: Build,
  ): Promise<void> {
    writeFiles(context, { Dockerfile: dockerfile, ...files });
    for (const [name, target] of Object.entries(links)) symlinkSync(target, join(context, name));
    if (other === undefined) return;
    writeFiles(join(directory, 'other'), { Dockerfile: other });
    images.set('other', await build(join(directory, 'other')));
  }

  async function describeImage(id: string): Promise<string[]> {
    const lines: string[] = [];
    await buildah(runner, {
      args: ['inspect', '--type=image', id],
      failure: 'inspect',
      onLine: (line) => lines.push(line),
    });
    const { config, architecture } = JSON.parse(lines.join('')).Docker;
    const container = await run('from', '--quiet', '--pull=never', id);
    const files = listFiles(join(await run('mount', container), 'out'));
    await run('rm', container);
    delete config.Labels?.['io.buildah.version'];
    if (config.WorkingDir === '/') delete config.WorkingDir;
    config.Env = config.Env?.filter(
      (variable: string) => !variable.startsWith('PATH=/usr/local/sbin'),
    ).sort();
    const shown = settings.split(' ').filter((name) => Object.keys(config[name] ?? {}).length > 0);
    const platform =
      architecture === (process.arch === 'x64' ? 'amd64' : process.arch) ? [] : [`arch ${architecture}`];
    return [...files, ...platform, ...shown.map((name) => `${name} ${JSON.stringify(config[name])}`)];
  }

  beforeAll(async () => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const context = join(directory, 'base');
    writeFiles(context, {
      Dockerfile: 'FROM scratch\nCOPY root /\nRUN ["/bin/busybox", "--install", "-s", "/bin"]',
      'root/etc/passwd': 'root:x:0:0::/root:/bin/sh\napp:x:10:20::/home/app:/bin/sh\n',
      'root/etc/group': 'root:x:0:\nstaff:x:20:\napp:x:30:app\n',
      'root/bin/busybox': readFileSync((await execa('which', ['busybox'])).stdout),
    });
    chmodSync(join(context, 'root/bin/busybox'), 0o755);
    mkdirSync(join(context, 'root/out'));
    images.set('base', await build(context));
  });
  afterAll(async () => {
    server.close();
    await run('rm', '--all');
    rmSync(directory, { recursive: true, force: true });
  });

  it.for(cases.filter(({ isNew }) => engines || !isNew))('$name', async (each) => {
    const { dockerfile, builds = [{}], expected } = each;
    const context = join(directory, `case-${cases.indexOf(each)}`);
    const results: string[] = [];
    for (const [index, options] of builds.entries()) {
      await prepare(context, { dockerfile, ...options });
      const id = await build(context, options);
      if (index > 0 || builds.length === 1) results.push(...(await describeImage(id)));
    }
    expect(results).toEqual(expected.trimEnd().split('\n'));
  });

  it('or the same image if nothing that it reads has changed', async () => {
    const context = join(directory, 'unchanged');
    const dockerfile =
      'FROM base\nARG TOKEN\nWORKDIR /out\nVOLUME /v\nRUN --mount=target=. cat a\nCOPY <<END /b\nEND';
    await prepare(context, { dockerfile, files: { a: 'text', '.dockerignore': '*.log' } });
    const first = await build(context, { args: { TOKEN: 'private' } });
    expect(output.filter((line) => !line.startsWith('-->')).slice(0, 4)).toEqual([
      'Line 1: FROM base',
      'Line 3: WORKDIR /out',
      'Line 5: RUN --mount=target=. cat a',
      'text',
    ]);
    expect(output.join()).not.toContain('private');
    writeFiles(context, { a: 'text', 'new.log': '' });
    expect(await build(context, { args: { TOKEN: 'private' } })).toBe(first);
    expect(
      readdirSync(join(runner.cacheDirectory, 'tmp')).filter((name) => name.startsWith('gantry-')),
    ).toEqual([]);
  });

  it('with a Git repository and its submodules', needs(program('git')), async () => {
    const context = join(directory, 'git');
    const url = 'https://git.invalid/';
    const settings = {
      [`url.${context}/.insteadOf`]: url,
      'protocol.file.allow': 'always',
      'user.name': 'a',
      'user.email': 'a@b',
    };
    const GIT_CONFIG_PARAMETERS = Object.entries(settings)
      .map(([name, value]) => `'${name}=${value}'`)
      .join(' ');
    Object.assign(runner.env, { GIT_CONFIG_PARAMETERS });
    const git = (name: string, ...args: string[]) =>
      execa('git', args, { cwd: join(context, name), env: runner.env });
    const dockerfile = `FROM base
      ADD ${url}app.git#v1:src /out/src
      ADD ${url}app.git /plain
      ADD --keep-git-dir=true ${url}app.git#v1 /kept
      RUN echo $(ls -A /plain) $(ls /plain/lib) $(ls /kept/.git/refs/tags) >/out/list`;
    await prepare(context, { dockerfile, files: { 'lib.git/l': '', 'app.git/src/a': '' } });
    for (const name of ['lib.git', 'app.git']) {
      await git(name, 'init');
      if (name === 'app.git') await git(name, 'submodule', 'add', `${url}lib.git`);
      for (const words of ['add .', 'commit -m 1', 'tag v1']) await git(name, ...words.split(' '));
    }
    expect(await describeImage(await build(context))).toEqual([
      'list 644 0:0 ".gitmodules lib src l v1\\n"',
      'src/ 755 0:0',
      'src/a 644 0:0',
    ]);
    await prepare(context, { dockerfile: `FROM base\nADD --checksum=0000000 ${url}app.git /` });
    await expect(build(context)).rejects.toThrow('but --checksum expects 0000000');
  });

  it.for([
    ['COPY . /', 'setuid or setgid bit of tool'],
    ['COPY absent /', 'no such file'],
    ['RUN --mount=source=absent,target=/a true', 'no such file'],
    ['RUN exit 3', 'exit status 3'],
  ])('or fails with the line of %s', async ([instruction, message]) => {
    const context = join(directory, 'failing');
    await prepare(context, { dockerfile: `FROM base\n\n${instruction}`, files: { tool: '' } });
    chmodSync(join(context, 'tool'), 0o4755);
    await expect(build(context)).rejects.toThrow(new RegExp(`line 3 of the Dockerfile.*${message}`));
  });
}

function listFiles(directory: string, prefix = ''): string[] {
  return readdirSync(directory)
    .sort()
    .flatMap((name) => {
      const path = join(directory, name);
      const stats = lstatSync(path);
      const details = `${(stats.mode & 0o7777).toString(8)} ${stats.uid}:${stats.gid}`;
      if (stats.isDirectory())
        return [`${prefix}${name}/ ${details}`, ...listFiles(path, `${prefix}${name}/`)];
      if (stats.isSymbolicLink()) return [`${prefix}${name} ${details} -> ${readlinkSync(path)}`];
      return [
        `${prefix}${name} ${details}${stats.size > 0 ? ` ${JSON.stringify(readFileSync(path, 'utf8'))}` : ''}`,
      ];
    });
}
