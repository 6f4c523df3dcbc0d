/**
 * Runs the `sh` blocks of the tutorial in order, in one shell, on a real cluster. The output of each block must
 * match the `text` block that follows it. In that block, `…` stands for any text, including whole lines.
 *
 * Tests have no registry. The page's `skopeo` commands therefore do nothing, and the archives that they would
 * download are built from this machine's Redis and Node.js.
 */
import { chmod, copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { buildImage } from '../../nodeagent/images/archives/image-build.ts';
import { LocalCluster } from '../e2e/local-cluster.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { Shell } from '../kit/shell.ts';
import { root, textOf } from '../structure/source-tree.ts';
import { codeBlocksIn } from './manual.ts';

const page = textOf('docs/getting-started/tutorial.md');

const steps = codeBlocksIn(page).flatMap(({ language, code, line }, index, blocks) => {
  const next = blocks[index + 1];
  return language === 'sh' ? [{ code, line, shown: next?.language === 'text' ? next.code : '' }] : [];
});

/** Matches a block that only reads. The test repeats such a block until the cluster has caught up. */
const readOnly = /^gantry (get|describe|logs|history) .*\n$/;

/** Replaces the values that differ between runs, and the padding that depends on them. */
function normalized(output: string): string {
  return output
    .replace(/sha256:[0-9a-f]+|pvc-[0-9a-f-]+/g, 'ID')
    .replace(/^\d+(?= +v\d)/gm, 'REVISION')
    .replace(/ n[1-3] /g, ' NODE ')
    .replace(/\(x\d+ over/g, '(COUNT over')
    .replace(/\b\d[\d.]* s\b|\b(\d+[ms])+\b/g, 'DURATION')
    .replace(/ +/g, ' ')
    .replace(/ $/gm, '');
}

function patternOf(shown: string): RegExp {
  const literal = normalized(shown).replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');
  return new RegExp(`^${literal.replace(/^…\n/gm, '(?:.*\\n)*').replaceAll('…', '.*')}$`);
}

/** Builds an image that contains one program of this machine and its shared libraries. */
async function buildProgramImage(binary: string, image: { archive: string; name: string }): Promise<void> {
  const files = `${image.archive}.root`;
  const { stdout } = await execa('ldd', [binary], { reject: false });
  const libraries = stdout.match(/\/\S+/g) ?? [];
  const copies = [[binary, `/bin/${basename(binary)}`], ...libraries.map((library) => [library, library])];
  for (const [from = '', to = ''] of copies) {
    await mkdir(dirname(join(files, to)), { recursive: true });
    await copyFile(from, join(files, to));
  }
  await chmod(files, 0o755);
  await buildImage(files, { ...image, config: ['--config.env', 'PATH=/bin'] });
}

describe('the tutorial', needs(program('redis-server'), program('curl'), program('openssl')), () => {
  let cluster: LocalCluster;
  let shell: Shell;
  let directory = '';

  beforeAll(async () => {
    cluster = new LocalCluster('dev');
    shell = new Shell();
    directory = await mkdtemp(join(tmpdir(), 'gantry-tutorial-'));
    const { stdout: redis } = await execa('sh', ['-c', 'command -v redis-server']);
    const binaries: Record<string, string> = { 'redis.tar': redis, 'node.tar': process.execPath };
    await Promise.all(
      [...page.matchAll(/^skopeo copy .* oci-archive:([^:]+):(\S+)$/gm)].map(([, file = '', name = '']) =>
        buildProgramImage(binaries[file] ?? file, { archive: join(directory, file), name }),
      ),
    );
    const environment = { ...cluster.environment, GANTRY: join(root, 'gantry') };
    await shell.run(['export', ...Object.entries(environment).map((variable) => variable.join('='))]);
    await shell.run(['cd', directory]);
    await shell.run(['eval', 'skopeo() { :; }']);
    // Several commands on the page wait without a time limit.
    await shell.run(['eval', 'gantry() { timeout 120 "$GANTRY" "$@"; }']);
  });

  afterAll(async () => {
    shell.end();
    await cluster.remove();
    await rm(directory, { recursive: true, force: true });
  });

  it('prints the output that the page shows, and leaves nothing behind', async () => {
    expect(steps.length).toBeGreaterThan(10);
    for (const { code, line, shown } of steps) {
      const check = async (): Promise<void> => {
        const { output } = await shell.run(['eval', code]);
        expect(normalized(output), `the block at line ${line} printed:\n${output}`).toMatch(patternOf(shown));
      };
      await (readOnly.test(code) ? vi.waitFor(check, { timeout: 60_000, interval: 500 }) : check());
    }
    expect(cluster.traces()).toEqual([]);
  });
});
