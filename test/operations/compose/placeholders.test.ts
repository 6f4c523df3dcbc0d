/** Tests what a mounted directory becomes that has only placeholders such as .gitkeep, in subdirectories. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Job } from '../../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';
import { app } from './conversion.ts';
import { directoryWith, writeFiles } from './projects.ts';

const placeholders = { 'storage/uploads/.gitkeep': '', 'storage/cache/views/.gitignore': '*' };

let line: CommandLine;
beforeEach(async () => {
  line = await commandLine();
});
afterEach(() => line.stop());

async function apply(directory: string) {
  const { code, err } = await line.gantry(['apply', '-f', join(directory, 'compose.yaml')]);
  expect({ code, err }).toMatchObject({ code: 0 });
  const { metadata, spec } = await line.cluster.client.get(Job, { namespace: 'default', name: 'app' });
  const { containers, volumes } = spec.template.spec;
  return { err, generation: metadata.generation, volumes, mounts: containers[0]?.volumeMounts };
}

/** Applies the manifests in which the directory is a copy, as earlier versions of Gantry deployed it. */
async function deployAsCopy(directory: string): Promise<void> {
  const { out, err } = await line.gantry(['convert', join(directory, 'compose.yaml')]);
  expect(err).toContain('what it writes there is lost');
  expect((await line.gantry('apply -f -', { stdin: out })).code).toBe(0);
}

// Public case 78
it('a directory with only nested placeholders becomes a claim that has its subdirectories', async () => {
  const directory = directoryWith({ ...app('volumes: ["./storage:/s"]'), ...placeholders });
  const { err, volumes, mounts, generation } = await apply(directory);
  expect(err).not.toContain('is lost');
  expect(volumes).toEqual([{ name: 'storage', persistentVolumeClaim: { claimName: 'storage' } }]);
  expect(mounts).toMatchObject([{ mountPath: '/s' }, { subPath: 'cache/views' }, { subPath: 'uploads' }]);
  expect((await apply(directory)).generation).toBe(generation);
});

it('a deployed copy stays, with a warning, so that its tasks keep what they have written', async () => {
  const directory = directoryWith({ ...app('volumes: ["./storage:/s"]'), ...placeholders });
  await deployAsCopy(directory);
  const { err, generation, volumes } = await apply(directory);
  expect([generation, volumes?.[0]?.upload]).toEqual([1, expect.anything()]);
  expect(err).toContain('what it writes there is lost');
});

it('the claim of a subdirectory stays in use when the directory above it becomes a claim', async () => {
  const directory = directoryWith({ ...app('volumes: ["./storage/uploads:/u"]'), ...placeholders });
  await apply(directory);
  writeFiles(directory, app('volumes: ["./storage/uploads:/u", "./storage:/s"]'));
  const { mounts, generation } = await apply(directory);
  expect(mounts?.filter(({ subPath }) => !subPath)).toMatchObject([
    { name: 'storage-uploads', mountPath: '/u' },
    { name: 'storage', mountPath: '/s' },
    { name: 'storage-uploads', mountPath: '/s/uploads' },
  ]);
  expect((await apply(directory)).generation).toBe(generation);
});

it('a directory with a file in a subdirectory is a copy, and one whose claim exists keeps that', async () => {
  const directory = directoryWith({ ...app('volumes: ["./storage:/s"]'), 'storage/a/logo.svg': '' });
  expect((await apply(directory)).volumes?.[0]?.upload).toBeDefined();
  rmSync(join(directory, 'storage'), { recursive: true });
  await apply(directory);
  writeFiles(directory, placeholders);
  expect((await apply(directory)).volumes?.[0]?.persistentVolumeClaim).toEqual({ claimName: 'storage' });
});
