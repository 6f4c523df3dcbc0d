// @module-tag release
/**
 * Runs the `sh` blocks of the tutorial in order, in one shell, on a real cluster. The output of each block must
 * match the `text` block that follows it. In that block, `…` stands for any text, including whole lines.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { LocalCluster } from '../e2e/local-cluster.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { TestRegistry } from '../kit/registry.ts';
import { Shell } from '../kit/shell.ts';
import { root, textOf } from '../structure/source-tree.ts';
import { codeBlocksIn } from './manual.ts';
import { publishTutorialImages } from './tutorial-images.ts';

const page = textOf('docs/getting-started/tutorial.md');

const steps = codeBlocksIn(page).flatMap(({ language, code, line }, index, blocks) => {
  const next = blocks[index + 1];
  return language === 'sh' ? [{ code, line, shown: next?.language === 'text' ? next.code : '' }] : [];
});

/** Matches a block that only reads. The test repeats such a block until the cluster has caught up. */
const readOnly = /^gantry (get|why) .*\n$/;

/** Replaces the values that differ between runs, and the padding that depends on them. */
function normalized(output: string): string {
  return output
    .replace(/\bdump-\w{5}\b/g, 'RUN')
    .replace(/\b\d+(\.\d+){3}\b/g, 'ADDRESS')
    .replace(/\bn[1-3]\b/g, 'NODE')
    .replace(/\d+Mi \(\d+%\) +(hard|soft)/g, 'USAGE')
    .replace(/\b\d[\d.]* s\b|\b(\d[\d.]*[ms])+\b/g, 'DURATION')
    .replace(/ +/g, ' ')
    .replace(/ $/gm, '');
}

function patternOf(shown: string): RegExp {
  const literal = normalized(shown).replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');
  return new RegExp(`^${literal.replace(/^…\n/gm, '(?:.*\\n)*').replaceAll('…', '.*')}$`);
}

const programs = ['initdb', 'buildah', 'docker-registry', 'curl', 'openssl'];

describe('the tutorial', needs(...programs.map((name) => program(name))), () => {
  let cluster: LocalCluster;
  let shell: Shell;
  let registry: TestRegistry;
  let directory = '';

  beforeAll(async () => {
    cluster = new LocalCluster('dev');
    shell = new Shell();
    directory = await mkdtemp(join(tmpdir(), 'gantry-tutorial-'));
    registry = await new TestRegistry(directory).up({ open: true });
    const environment = {
      ...cluster.environment,
      CONTAINERS_REGISTRIES_CONF: await publishTutorialImages(registry, directory),
      GANTRY: join(root, 'gantry'),
    };
    await shell.run(['export', ...Object.entries(environment).map((variable) => variable.join('='))]);
    await shell.run(['cd', directory]);
    // Several commands on the page wait without a time limit.
    await shell.run(['eval', 'gantry() { timeout 300 "$GANTRY" "$@"; }']);
  });

  afterAll(async () => {
    shell.end();
    await cluster.remove();
    await registry.down();
    await rm(directory, { recursive: true, force: true });
  });

  it('prints the output that the page shows, and leaves nothing behind', { timeout: 1_200_000 }, async () => {
    expect(steps.length).toBeGreaterThan(10);
    for (const { code, line, shown } of steps) {
      const check = async (): Promise<void> => {
        const { output } = await shell.run(['eval', code]);
        expect(normalized(output), `the block at line ${line} printed:\n${output}`).toMatch(patternOf(shown));
      };
      await (readOnly.test(code) ? vi.waitFor(check, { timeout: 120_000, interval: 2000 }) : check());
    }
    expect(cluster.traces()).toEqual([]);
  });
});
