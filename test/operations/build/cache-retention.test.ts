// @module-tag ci
/** Which layers the real buildah has in its cache after many builds. */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { readBuildFiles } from '../../../operations/build/build-files.ts';
import { withCacheRetention } from '../../../operations/build/cache-retention.ts';
import { buildLocally } from '../../../operations/build/local-build.ts';
import { needs, program, root } from '../../kit/prerequisites.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import { writeFiles } from '../compose/projects.ts';

const Dockerfile = `FROM scratch AS base
COPY library /
FROM base AS compiled
COPY version /
FROM base
COPY --from=compiled /version /result`;

test('the cache keeps the last ten builds of each image, and loses nothing while a build runs', {
  ...needs(root, program('buildah')),
  timeout: 300_000,
}, async () => {
  const directory = scratchPath('gantry-test-retention-');
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const output: string[] = [];
  const common = {
    env: process.env,
    cacheDirectory: join(directory, 'cache'),
    context: join(directory, 'context'),
    signal: new AbortController().signal,
    imageOf: () => Promise.reject(new Error('the Dockerfile has no base image')),
    onOutput: (line: string) => output.push(line),
  };
  const build = async (version: number, name = `web:abcdef${version}`) => {
    writeFiles(common.context, { Dockerfile, library: 'library', version: `${version}` });
    return buildLocally({ ...common, name }, await readBuildFiles(common));
  };
  const cached = async (file: string) => {
    const { stdout } = await execa('find', [common.cacheDirectory, '-type', 'f', '-name', file], {
      lines: true,
    });
    return [...new Set(stdout.map((path) => Number(readFileSync(path, 'utf8'))))].sort((a, b) => a - b);
  };

  const first = await build(1);
  const stable = await build(2, 'web:stable');
  await withCacheRetention({ ...common, name: 'web:stable' }, async () => {
    for (let version = 2; version <= 12; version++) await build(version);
    expect(await cached('result')).toHaveLength(12);
    expect(await build(1)).toBe(first);
    return [stable.slice(-64)];
  });

  const kept = [1, 2, 4, 5, 6, 7, 8, 9, 10, 11, 12];
  expect([await cached('result'), await cached('version')]).toEqual([kept, kept]);
  expect(await build(2, 'web:stable')).toBe(stable);
  expect(output.filter((line) => line.startsWith('Warning'))).toEqual([]);
});
