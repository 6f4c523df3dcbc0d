// @module-tag release
/** Builds the cases of dockerfiles.yaml with the buildah on the PATH, and compares the images with BuildKit's. */
import { once } from 'node:events';
import {
  chmodSync,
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
import { basename, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { readBuildFiles } from '../../operations/build/build-files.ts';
import { buildah } from '../../operations/build/build-tools.ts';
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
}

const cases: Case[] = parse(readFileSync(join(import.meta.dirname, 'dockerfiles.yaml'), 'utf8'));
const settings =
  'Env Labels User WorkingDir Cmd Entrypoint ExposedPorts Volumes Healthcheck StopSignal Shell OnBuild';

describe('a build gives the image of BuildKit', needs(root, program('buildah'), program('busybox')), () => {
  const directory = scratchPath('gantry-dockerfiles-');
  const runner = {
    env: process.env,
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
      name: 'test',
      context,
      buildArgs: { SERVER, ...args },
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

  it.for(cases)('$name', async (each) => {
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
});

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
