// @module-tag ci
/** Tests how the registry's job and its garbage collection find the registry's program. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { findRegistryProgram } from '../../../../api/kinds/images/registry-names.ts';
import { needs, program } from '../../../kit/prerequisites.ts';

const pathOf = (name: string): string =>
  spawnSync('sh', ['-c', `command -v ${name}`])
    .stdout.toString()
    .trim();

/** Runs the search on a PATH that has only `grep`, and the program `target` under the name `name`. */
function find(name: string, target: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-registry-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  symlinkSync(pathOf('grep'), join(directory, 'grep'));
  symlinkSync(pathOf(target), join(directory, name));
  const script = `${findRegistryProgram}\necho $registry`;
  const { stdout, stderr } = spawnSync('/bin/sh', ['-euc', script], { env: { PATH: directory } });
  return `${stdout}${stderr}`.trim();
}

describe("the registry's program", needs(program('docker-registry')), () => {
  it.each(['docker-registry', 'registry'])('is found under the name %s', (name) => {
    expect(find(name, 'docker-registry')).toBe(name);
  });

  it('is not confused with another program of the same name', () => {
    expect(find('registry', 'cat')).toMatch(/^this node has no image registry: .*docker-distribution/);
  });
});
